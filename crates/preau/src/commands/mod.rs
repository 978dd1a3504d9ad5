//! The operator's commands, one file for each. Large ones have a folder.

pub mod access;
pub mod apply;
pub mod audit;
pub mod backup;
pub mod booking;
pub mod budget;
pub mod cert;
pub mod console;
pub mod doctor;
pub mod export;
pub mod holder;
pub mod host;
pub mod init;
pub mod key;
pub mod leader;
pub mod lease;
pub mod member;
pub mod pass;
pub mod pool;
pub mod region;
pub mod report;
pub mod restore;
mod running;
mod setting_flags;
pub mod status;
pub mod ticket;
pub mod watch;
