//! Pages for unauthenticated viewers. They reveal nothing about the cluster.

use maud::{Markup, html};

use crate::Login;
use crate::problem::Problem;
use crate::url::Fields;
use crate::view::frame::{brand, document};

pub fn form(login: &Login, fields: &Fields, error: Option<&str>) -> Markup {
    let form = html! {
        form.stack method="post" action="/login" {
            input type="hidden" name="next" value=(fields.verbatim("next"));
            @match login {
                Login::Key(_) => {
                    p.muted { "Open the link that " code { "gantry" } " printed when it started, or paste its key." }
                    label { "Key" input type="password" name="key" required autofocus autocomplete="off"; }
                }
                Login::Password(_) => {
                    label { "Password" input type="password" name="password" required autofocus autocomplete="current-password"; }
                }
                Login::Users => {
                    p.muted { "Use your RocketMQ account. Its permissions apply here too." }
                    label { "User" input name="user" value=(fields.verbatim("user")) required autofocus autocomplete="username"; }
                    label { "Password" input type="password" name="password" required autocomplete="current-password"; }
                }
            }
            button.primary { "Log in" }
        }
    };
    standalone_page("Log in", error, form)
}

pub fn rejected(problem: &Problem) -> Markup {
    standalone_page("Refused", Some(&problem.text), html! {})
}

fn standalone_page(title: &str, error: Option<&str>, content: Markup) -> Markup {
    document(
        title,
        html! {
            main.alone.card {
                (brand())
                h1 { (title) }
                @if let Some(error) = error { .notice.bad role="alert" { p.sentence { (error) } } }
                (content)
            }
        },
    )
}
