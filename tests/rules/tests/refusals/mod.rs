//! Every refusal: its words, and that the command has changed nothing.

mod access;
mod fixture;
mod leases;
mod passes;
mod pools;
mod reports;
mod rules;
