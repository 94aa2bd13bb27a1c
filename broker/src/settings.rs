//! What a broker is told: [`config`], the settings and their manual; [`live`], those that change while it runs;
//! [`live_file`], live settings from outside and what becomes of them; [`live_watch`], the file.

pub mod config;
pub mod live;
pub mod live_file;
pub mod live_watch;
