/* feeds: for tests that name positions of changes. */
#ifndef QUORATE_TESTS_UNIT_STORAGE_FEEDS_H
#define QUORATE_TESTS_UNIT_STORAGE_FEEDS_H

/* SQL that takes the random millions away: the feeds begin at 1, as those from before an upgrade do. */
#define FEEDS_FROM_ONE                                                                                       \
    "UPDATE log_records SET position = position % 1000000;"                                                  \
    "UPDATE log_ends SET first = first % 1000000, last = last % 1000000"

#endif
