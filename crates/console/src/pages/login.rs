//! Pages for unauthenticated viewers. They reveal nothing about the cluster.

use maud::{Markup, html};

use crate::Login;
use crate::problem::Problem;
use crate::text::{Text, t};
use crate::url::{Fields, encode};
use crate::view::frame::{brand, document, language_switch};

pub fn form(login: &Login, fields: &Fields, error: Option<&Text>) -> Markup {
    let form = html! {
        form.stack method="post" action="/login" {
            input type="hidden" name="next" value=(fields.verbatim("next"));
            @match login {
                Login::Key(_) => {
                    p.muted { (t!("Open the link that gantry printed when it started, or paste its key.", "请打开 gantry 启动时输出的链接，或粘贴链接中的密钥。")) }
                    label { (t!("Key", "密钥")) input type="password" name="key" required autofocus autocomplete="off"; }
                }
                Login::Password(_) => {
                    label { (t!("Password", "密码")) input type="password" name="password" required autofocus autocomplete="current-password"; }
                }
                Login::Users => {
                    p.muted { (t!("Use your RocketMQ account. Its permissions apply here too.", "请使用 RocketMQ 账号登录，该账号的权限在此同样生效。")) }
                    p.muted { (t!("If the administrator was generated, its name is gantry-admin. Its password is in the Secret NAME-admin, where NAME is the cluster's name, or in the file that gantry up printed.", "如果管理员账号是自动生成的，其用户名为 gantry-admin，密码保存在 Secret NAME-admin（NAME 为集群名称）或 gantry up 输出的文件中。")) }
                    label { (t!("User", "用户名")) input name="user" value=(fields.verbatim("user")) required autofocus autocomplete="username"; }
                    label { (t!("Password", "密码")) input type="password" name="password" required autocomplete="current-password"; }
                }
            }
            button.primary { (t!("Log in", "登录")) }
            (language_switch(&format!("/login?next={}", encode(fields.verbatim("next")))))
        }
    };
    standalone_page(t!("Log in", "登录"), error, form)
}

pub fn rejected(problem: &Problem) -> Markup {
    standalone_page(t!("Request rejected", "请求被拒绝"), Some(&problem.text), html! {})
}

fn standalone_page(title: Text, error: Option<&Text>, content: Markup) -> Markup {
    document(
        &title,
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
