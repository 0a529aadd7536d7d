//! Compares the tables of settings with Kafka's, and tests everything that is derived from them.

mod alter;
mod describe;
mod encodings;
mod forms;
mod kafka_environment;
mod listeners;
mod mistakes;
mod named;
mod properties;
mod providers;
mod rows;
mod startup;
mod topic_rules;
