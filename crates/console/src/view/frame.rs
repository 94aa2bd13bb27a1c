//! The layout around every page: navigation, search, and warnings about missing data.

use hyper::StatusCode;
use maud::{DOCTYPE, Markup, html};
use serde_json::json;

use crate::context::{Page, RequestContext};
use crate::language::Language;
use crate::problem::Problem;
use crate::text::{Text, t};
use crate::url::encode;

/// Returns the path, name and icon of each section.
fn sections() -> Vec<(&'static str, Text, &'static str)> {
    vec![
        ("", t!("Overview", "概览"), "M2 10h4l2-6 4 12 2-6h4"),
        ("topics", t!("Topics", "主题"), "M10 3l8 4-8 4-8-4zM2 12l8 4 8-4"),
        ("messages", t!("Messages", "消息"), "M3 5h14v10H3zM3 5l7 6 7-6"),
        ("groups", t!("Consumer groups", "消费者组"), "M2 10h15M6 10c4 0 2-6 7-6h4M6 10c4 0 2 6 7 6h4"),
        ("dead-letters", t!("Dead letters", "死信消息"), "M3 4h14v4H3zM4 8v8h12V8M8 11h4"),
        ("pending", t!("Pending", "待投递消息"), "M10 3a7 7 0 1 0 0 14 7 7 0 0 0 0-14zM10 6v4l3 2"),
        ("mqtt", Text::verbatim("MQTT"), "M4 15v1h1M4 10a6 6 0 0 1 6 6M4 4a12 12 0 0 1 12 12"),
        ("brokers", t!("Brokers", "Broker 节点"), "M3 3h14v6H3zM3 11h14v6H3zM6 6h1M6 14h1"),
        ("disks", t!("Disks", "磁盘"), "M3 11l2-7h10l2 7v5H3zM3 11h14M13 13.5h1"),
        ("archive", t!("Archive", "归档"), "M3 10a7 7 0 1 0 2-5L3 7M3 3v4h4M10 7v3l2 2"),
        ("access", t!("Access control", "访问控制"), "M4 9h12v8H4zM7 9V6a3 3 0 0 1 6 0v3"),
    ]
}

pub fn document(title: &Text, body: Markup) -> Markup {
    html! {
        (DOCTYPE)
        html lang=(Language::current().tag()) {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (title) " · Gantry" }
                link rel="icon" href="/icon.svg";
                link rel="stylesheet" href="/console.css";
                script src="/times.js" defer {}
                script src="/console.js" defer {}
            }
            body { (body) }
        }
    }
}

pub fn brand() -> Markup {
    html! { a.brand href="/" { img src="/icon.svg" alt="" width="26" height="26"; "Gantry" } }
}

/// Renders the link that switches to the other language, and then leads to `next`.
pub fn language_switch(next: &str) -> Markup {
    let (other, name) = match Language::current() {
        Language::English => (Language::Chinese, "中文"),
        Language::Chinese => (Language::English, "English"),
    };
    html! { a.button.quiet lang=(other.tag()) href={ "/language?to=" (other.tag()) "&next=" (encode(next)) } { (name) } }
}

/// Renders a page with the layout. `address` is its path and query, or `None` for the response to a POST.
pub fn page(ctx: &RequestContext, path: &[&str], address: Option<&str>, page: &Page) -> Markup {
    let sections = sections();
    let section = path.first().copied().unwrap_or_default();
    let parent = sections.iter().find(|(known, ..)| *known == section && path.len() > 1);
    let warnings = ctx.warnings.borrow();
    let body = html! {
        nav.side aria-label=(t!("Sections", "导航")) {
            a.skip href="#main" { (t!("Skip to content", "跳到正文")) }
            (brand())
            ul { @for (to, name, icon) in &sections {
                li { a href={ "/" (to) } aria-current=[(*to == section).then_some("page")] {
                    svg viewBox="0 0 20 20" aria-hidden="true" { path d=(icon) {} } (name)
                } }
            } }
            p.muted {
                (t!("Version", "版本")) " " (daemon::build::VERSION) br; (t!("Time zone", "时区")) " " span.zone { "UTC" }
                @if !ctx.may_change() { br; (t!("Read-only", "只读")) }
            }
        }
        header.top {
            form role="search" action="/messages" {
                input #search type="search" name="q" placeholder=(t!("Message ID, key, topic or consumer group", "消息 ID、Key、主题或消费者组")) aria-label=(t!("Search", "搜索")) aria-keyshortcuts="/";
                kbd aria-hidden="true" { "/" }
            }
            @if page.live {
                button #live .quiet type="button" title=(t!("Pause or resume updates", "暂停或恢复自动刷新")) aria-live="polite" hidden
                    data-live=(t!("Live", "实时")) data-paused=(t!("Paused", "已暂停"))
                    data-waiting=(t!("Waiting", "等待响应")) data-stale=(t!("Out of date", "数据已过期")) {}
            }
            // The fields of a POST may hold a password.
            @if let Some(address) = address {
                a.button.quiet href=(ctx.fields.with("format", "json")) { "JSON" }
                (language_switch(address))
            }
            // Only the proxy can end a login that it made.
            @if ctx.session.looked_up.get().is_some() {
                span.muted { (ctx.session.owner()) }
            } @else {
                form method="post" action="/logout" { button.quiet { (t!("Log out", "退出登录")) " " (ctx.user().unwrap_or_default()) } }
            }
        }
        main #main tabindex="-1" {
            .heading {
                @if let Some((to, name, _)) = parent { a href={ "/" (to) } { (name) } }
                h1 { (page.title) }
            }
            .stack { @if !warnings.is_empty() {
                .notice.warn { strong { (t!("This page is incomplete", "本页数据不完整")) } @for gap in warnings.iter() { p.sentence { (gap) } } }
            } }
            (page.html)
        }
    };
    document(&page.title, body)
}

/// Renders an error page. Any lines after the error's first are shown as YAML to copy.
pub fn problem(problem: &Problem) -> Page {
    let title = match problem.status {
        StatusCode::NOT_FOUND => t!("Not found", "未找到"),
        StatusCode::FORBIDDEN => t!("Not allowed", "没有权限"),
        StatusCode::BAD_REQUEST => t!("Check your input", "请检查输入"),
        StatusCode::CONFLICT => t!("Nothing was changed", "未做任何变更"),
        _ => t!("The request to the cluster failed", "集群请求失败"),
    };
    let text = problem.text.localized();
    let (message, lines) = text.split_once('\n').unwrap_or((text, ""));
    let html = html! {
        .notice.warn { p.sentence { (message) } }
        @if !lines.is_empty() { pre.card { (lines) } }
        .actions { a #back .button href="/" { (t!("Go back", "返回")) } }
    };
    Page::snapshot(title, json!({ "error": problem.text }), html)
}
