#include "node/options/small.h"

#include <inttypes.h>
#include <stdio.h>

#include "node/options/settings.h"

enum { MIB = 1024 * 1024 };

/* These defaults are at most a share of the memory, so that they leave a third for the write that is applied.
 * The limits for reads, sorting and more are derived from the size of SQLite's page cache, so the node uses
 * much more than that cache alone. */
static const struct {
    enum option option;
    unsigned divisor, least;
} shares[] = {
    {OPTION_sqlite_cache_bytes, 32, MIB},
    {OPTION_cache_bytes, 32, MIB},
    {OPTION_queue_bytes, 16, SETTINGS_BODY_MAX},
};

static const struct {
    enum option option;
    const char *value;
    /* True if this default applies with the option `temporary`, and not only with the option `small`. */
    bool temporary;
} defaults[] = {
    {OPTION_ballast_bytes, "0", true},     {OPTION_segment_bytes, "256K", true},
    {OPTION_compact_bytes, "64K", true},   {OPTION_cache_bytes, "1M", false},
    {OPTION_log_keep_bytes, "16M", false}, {OPTION_space_min_bytes, "8M", false},
    {OPTION_readers, "1", false},          {OPTION_transaction_bytes, "8M", false},
};

/* True if the option segment-bytes or transaction-bytes is set. The option `small` then does not shrink the
 * Raft log's segments, because with an older version of the command format a transaction must fit into one
 * segment. */
static bool has_other_files(const struct options *o)
{
    return o->source[OPTION_segment_bytes] != FROM_DEFAULT ||
           o->source[OPTION_transaction_bytes] != FROM_DEFAULT;
}

int small_set_options(struct options *o, struct error *e)
{
    bool small = options_number(o, OPTION_small) != 0, temporary = options_number(o, OPTION_temporary) != 0;

    for (size_t i = 0; i < sizeof defaults / sizeof defaults[0]; i++) {
        enum option option = defaults[i].option;
        bool by_size_of_files = option == OPTION_segment_bytes || option == OPTION_space_min_bytes;

        if ((small || (temporary && defaults[i].temporary)) && !(by_size_of_files && has_other_files(o))) {
            TRY(options_set(o, options_name(option), defaults[i].value, FROM_DEFAULT, e));
        }
    }
    return 0;
}

int small_fit_memory(struct options *o, uint64_t memory, struct error *e)
{
    for (size_t i = 0; i < sizeof shares / sizeof shares[0]; i++) {
        uint64_t share = memory / shares[i].divisor, most = share > shares[i].least ? share : shares[i].least;
        char value[24];

        snprintf(value, sizeof value, "%" PRIu64, most);
        if ((uint64_t)options_number(o, shares[i].option) > most) {
            TRY(options_set(o, options_name(shares[i].option), value, FROM_DEFAULT, e));
        }
    }
    return 0;
}
