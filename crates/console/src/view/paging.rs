//! Pagination and name filtering for long lists.

use maud::{Markup, html};

use super::with_separators;
use crate::problem::Result;
use crate::text::t;
use crate::url::Fields;

const ROWS: usize = 50;

pub struct Paged<'a, T> {
    pub rows: Vec<&'a T>,
    /// Number of matching rows across all pages.
    pub total: usize,
    pub links: Markup,
}

/// Applies the fields `filter` and `page`.
pub fn paged<'a, T>(fields: &Fields, all: &'a [T], name: impl Fn(&T) -> &str) -> Result<Paged<'a, T>> {
    let filter = fields.get("filter").map(str::to_lowercase);
    let matching = Vec::from_iter(
        all.iter().filter(|row| filter.as_ref().is_none_or(|text| name(row).to_lowercase().contains(text))),
    );
    let (total, pages) = (matching.len(), matching.len().div_ceil(ROWS).max(1));
    let page = fields.number("page")?.unwrap_or(1).clamp(1, pages);
    let links = html! {
        @if pages > 1 {
            nav.pager aria-label=(t!("Pages", "分页")) {
                span.muted { (t!("Page {page} of {pages}, {total} in total", "第 {page} / {pages} 页，共 {total} 项", total = with_separators(total as i64))) }
                @if page > 1 { a.button href=(fields.with("page", &(page - 1).to_string())) { (t!("Previous", "上一页")) } }
                @if page < pages { a.button href=(fields.with("page", &(page + 1).to_string())) { (t!("Next", "下一页")) } }
            }
        }
    };
    Ok(Paged { rows: matching.into_iter().skip((page - 1) * ROWS).take(ROWS).collect(), total, links })
}

pub fn filter(fields: &Fields, more: Markup) -> Markup {
    html! {
        form.fields.filter {
            input type="search" name="filter" value=(fields.verbatim("filter")) placeholder=(t!("Filter by name", "按名称筛选")) aria-label=(t!("Filter by name", "按名称筛选"));
            (more)
            button { (t!("Filter", "筛选")) }
        }
    }
}
