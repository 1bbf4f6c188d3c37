/* FTS5 asks the C library for a logarithm, whose last bit depends on the processor (math_functions.c). */
#include "storage/functions/functions.h"

#include <math.h>
#include <string.h>

#include "base/object.h"
#include "storage/sqlite/statement.h"

/* The usual constants of the formula, and what a phrase counts that more than half of the rows have. */
static const double k1 = 1.2, b = 0.75, least_weight = 1e-6;

/* Of one query. */
struct query {
    int phrases;
    double average_size; /* of a row, in tokens */
    struct phrase {
        double weight; /* the fewer rows have it, the more */
        double found;  /* in the row that is ranked, by the weights of columns */
    } phrase[];
};

static int count_row(UNUSED const Fts5ExtensionApi *api, UNUSED Fts5Context *fts, void *count)
{
    ++*(sqlite3_int64 *)count;
    return SQLITE_OK;
}

static double logarithm(double x)
{
    return (double)logl(x);
}

static int weigh_phrases(const Fts5ExtensionApi *api, Fts5Context *fts, struct query *q)
{
    sqlite3_int64 rows = 0, tokens = 0;
    int rc = api->xRowCount(fts, &rows);

    if (rc == SQLITE_OK) {
        rc = api->xColumnTotalSize(fts, -1, &tokens);
    }
    q->average_size = (double)tokens / (double)rows;
    for (int i = 0; rc == SQLITE_OK && i < q->phrases; i++) {
        sqlite3_int64 with = 0;

        rc = api->xQueryPhrase(fts, i, &with, count_row);
        double weight = logarithm(((double)(rows - with) + 0.5) / ((double)with + 0.5));
        q->phrase[i].weight = weight <= 0 ? least_weight : weight;
    }
    return rc;
}

/* Made for the first row, and kept by FTS5 until the query ends. */
static int get_query(const Fts5ExtensionApi *api, Fts5Context *fts, struct query **ret_query)
{
    struct query *q = api->xGetAuxdata(fts, 0);

    if (q == NULL) {
        int phrases = api->xPhraseCount(fts);
        size_t bytes = sizeof *q + (size_t)phrases * sizeof q->phrase[0];

        q = sqlite3_malloc64(bytes);
        if (q == NULL) {
            return SQLITE_NOMEM;
        }
        memset(q, 0, bytes);
        q->phrases = phrases;
        int rc = weigh_phrases(api, fts, q);
        if (rc != SQLITE_OK) {
            sqlite3_free(q);
            return rc;
        }
        rc = api->xSetAuxdata(fts, q, sqlite3_free); /* frees it when it fails */
        if (rc != SQLITE_OK) {
            return rc;
        }
    }
    *ret_query = q;
    return SQLITE_OK;
}

static int count_phrases(const Fts5ExtensionApi *api, Fts5Context *fts, struct query *q, int n,
                         sqlite3_value **weights)
{
    int count = 0, rc = api->xInstCount(fts, &count);

    for (int i = 0; i < q->phrases; i++) {
        q->phrase[i].found = 0;
    }
    for (int i = 0; rc == SQLITE_OK && i < count; i++) {
        int phrase, column, offset;

        rc = api->xInst(fts, i, &phrase, &column, &offset);
        if (rc == SQLITE_OK) {
            q->phrase[phrase].found += column < n ? sqlite3_value_double(weights[column]) : 1;
        }
    }
    return rc;
}

/* bm25(TABLE [, weight of the first column, ...]): the better, the lower. */
static void bm25(const Fts5ExtensionApi *api, Fts5Context *fts, sqlite3_context *context, int n,
                 sqlite3_value **weights)
{
    struct query *q = NULL;
    double score = 0;
    int tokens = 0, rc = get_query(api, fts, &q);

    if (rc == SQLITE_OK) {
        rc = count_phrases(api, fts, q, n, weights);
    }
    if (rc == SQLITE_OK) {
        rc = api->xColumnSize(fts, -1, &tokens);
    }
    if (rc != SQLITE_OK) {
        sqlite3_result_error_code(context, rc);
        return;
    }
    for (int i = 0; i < q->phrases; i++) {
        double found = q->phrase[i].found;
        score += q->phrase[i].weight *
                 ((found * (k1 + 1)) / (found + k1 * (1 - b + b * (double)tokens / q->average_size)));
    }
    sqlite3_result_double(context, -1 * score);
}

int rank_attach(sqlite3 *db, struct error *e)
{
    static const struct {
        const char *name;
        fts5_extension_function call;
    } replaced[] = {{"bm25", bm25}, {"highlight", excerpt_highlight}, {"snippet", excerpt_snippet}};
    sqlite3_stmt *statement;
    fts5_api *api = NULL;

    if (sqlite3_compileoption_used("ENABLE_FTS5") == 0) {
        return 0;
    }
    TRY(statement_new(db, "SELECT fts5(?1)", &statement, e));
    sqlite3_bind_pointer(statement, 1, (void *)&api, "fts5_api_ptr", NULL);
    int rc = sqlite3_step(statement);
    sqlite3_finalize(statement);
    if (rc == SQLITE_ROW) {
        rc = api != NULL ? SQLITE_OK : SQLITE_ERROR;
    }
    for (size_t i = 0; rc == SQLITE_OK && i < sizeof replaced / sizeof replaced[0]; i++) {
        rc = api->xCreateFunction(api, replaced[i].name, NULL, replaced[i].call, NULL);
    }
    return rc == SQLITE_OK ? 0 : sql_error(db, rc, "replacing the functions of FTS5", e);
}
