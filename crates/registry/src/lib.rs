//! The schema registry: its records, their image and the decisions of requests; pure.
