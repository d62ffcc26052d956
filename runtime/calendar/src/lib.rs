//! Dates with time zones, and the times of schedules.
