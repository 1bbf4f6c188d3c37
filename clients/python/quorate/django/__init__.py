"""The Django back end: ENGINE = "quorate.django". It is Django's back end for SQLite on this driver."""
