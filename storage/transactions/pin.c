#include "storage/transactions/pin.h"

#include <stdlib.h>

#include "storage/sqlite/statement.h"

/* The pin's statement needs no schema. Reading the schema could take long, and the writer waits meanwhile. */
static int open_pin(struct pin *pin, const struct connection_place *place, struct error *e)
{
    TRY(connection_open_file(place->name, place->vfs, SQLITE_OPEN_READONLY, place->name, &pin->db, e));
    connection_keep_wal(pin->db);
    return statement_new(pin->db, "PRAGMA schema_version", &pin->read, e);
}

int pin_new(const struct connection_place *place, struct pin **ret_pin, struct error *e)
{
    struct pin *pin = calloc(1, sizeof *pin);

    if (pin == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a transaction");
    }
    list_init(&pin->link);
    if (open_pin(pin, place, e)) {
        pin_free(pin);
        return (int)e->code;
    }
    *ret_pin = pin;
    return 0;
}

void pin_free(struct pin *pin)
{
    if (pin != NULL) {
        sqlite3_finalize(pin->read);
        sqlite3_close(pin->db);
        wal_index_close(&pin->wal_index);
        free(pin);
    }
}

int pin_take(struct pin *pin, struct error *e)
{
    int rv = 0;

    if (statement_next(pin->read, "taking a snapshot", &rv, e)) { /* the statement stays open */
        rv = wal_index_take(&pin->wal_index, pin->db, e);
    }
    return rv;
}

void pin_end(struct pin *pin)
{
    statement_end(pin->read);
}
