#include "http/access/login.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/base64.h"
#include "base/object.h"
#include "env/env_thread.h"

enum {
    LOGIN_MAGIC = 0x4c4f4731,
    KEY_BYTES = 32,
    WAYS = 4, /* entries in each hash bucket of the login cache */
    KEPT = 1024,
    ADDRESSES = 256,
    CREDENTIALS_MAX = 1024,           /* maximum bytes of a login's user name and password together */
    FAILURES_KEPT_MS = 5 * 60 * 1000, /* an address's failures are forgotten after this idle time */
};

enum metric_index { M_RIGHT, M_WRONG, M_BUSY, M_DIGEST, M_FULL_DIGEST, M_COUNT };

struct digest_of_login {
    uint8_t bytes[KEY_BYTES];
};

/* A cache entry for an Authorization header that was verified. */
struct kept {
    struct digest_of_login digest;
    /* The account of this cached login, from the current accounts; NULL if the cache entry is free. */
    struct account *account;
    uint64_t until_ms;
};

/* The recent failed logins of a client address. */
struct address {
    uint64_t at_ms;
    unsigned failures;
};

/* One check of a password against a hash. */
struct job {
    struct list link; /* entry in the list of pending password checks */
    struct list work; /* entry in the queue of the thread that checks passwords */
    struct digest_of_login digest;
    uint64_t address;
    bool known; /* true if the client's address has logged in to this account before */
    struct accounts *accounts;
    /* The account to log in to; NULL if the user name is unknown, or its account has no password. */
    struct account *account;
    /* The password hash to check. For an unknown user it is another account's, so that the check takes as
     * long. */
    const char *hash;
    char given[CREDENTIALS_MAX];
    int result; /* the return code of accounts_check_password() */
    struct list waits;
};

struct login {
    OBJECT_MAGIC;
    struct env *env;
    struct accounts *accounts;
    uint8_t key[KEY_BYTES];
    struct kept kept[KEPT][WAYS];
    struct address addresses[ADDRESSES];
    uint64_t known[ADDRESSES]; /* hashes of pairs of client address and account name that have logged in */
    struct list pauses;        /* failed logins whose answer is being delayed */
    struct env_timer *timer;
    struct metric metrics[M_COUNT];
    struct thread thread;
    struct list jobs; /* the pending password checks, oldest first */
    bool compares;    /* true while the password-checking thread is busy */
};

/* ---- the thread that checks passwords ---- */

/* Checks one password. The thread keeps the normal priority: the kernel locks the process's address space
 * while Argon2 allocates memory, and a low-priority thread that is preempted with that lock would block the
 * event loop. */
static void compare(struct thread *thread, struct list *taken, UNUSED unsigned brief_ms)
{
    struct list *item = list_pop(taken); /* the thread gets one password check at a time */
    struct job *job = CONTAINER_OF(item, struct job, work);

    job->result = accounts_check_password(job->hash, true, job->given);
    thread_finish(thread, item);
}

/* Gives the oldest pending password check to the idle checking thread. Clients that have logged in from their
 * address before go first. */
static void begin_next(void *owner)
{
    struct login *l = CAST(struct login, owner, LOGIN_MAGIC);
    struct job *next = NULL;

    LIST_EACH (&l->jobs, item) {
        struct job *job = CONTAINER_OF(item, struct job, link);
        next = next == NULL || (job->known && !next->known) ? job : next;
    }
    l->compares = next != NULL;
    if (next != NULL) {
        thread_submit(&l->thread, &next->work);
    }
}

/* ---- the cache of verified logins ---- */

static struct digest_of_login digest_of(const struct login *l, const void *p, size_t n)
{
    struct digest_of_login digest;

    crypto_generichash(digest.bytes, sizeof digest.bytes, p, n, l->key, sizeof l->key);
    return digest;
}

static uint64_t short_hash(const struct login *l, const char *a, const char *b, size_t n)
{
    crypto_generichash_state state;
    uint8_t hash[crypto_generichash_BYTES_MIN];

    crypto_generichash_init(&state, l->key, sizeof l->key, sizeof hash);
    crypto_generichash_update(&state, (const unsigned char *)a, strlen(a) + 1);
    crypto_generichash_update(&state, (const unsigned char *)b, n);
    crypto_generichash_final(&state, hash, sizeof hash);
    return get_le64(hash) | 1; /* the hash must not be 0, which marks a free entry */
}

static struct kept *set_of(struct login *l, const struct digest_of_login *digest)
{
    return l->kept[get_le32(digest->bytes) % KEPT];
}

struct account *login_recall(struct login *l, const char *authorization, uint64_t *ret_until_ms)
{
    struct digest_of_login digest = digest_of(l, authorization, strlen(authorization));
    const struct kept *set = set_of(l, &digest);
    uint64_t now = env_now_ms(l->env);

    for (unsigned i = 0; i < WAYS; i++) {
        if (set[i].account != NULL && now < set[i].until_ms &&
            memcmp(&set[i].digest, &digest, sizeof digest) == 0) {
            *ret_until_ms = set[i].until_ms;
            return account_now(set[i].account, env_wall_ms(l->env));
        }
    }
    return NULL;
}

/* Caches a verified login, in a free entry of its hash bucket or in place of the oldest. */
static void keep(struct login *l, const struct digest_of_login *digest, struct account *account)
{
    struct kept *set = set_of(l, digest), *place = &set[0];

    for (unsigned i = 1; i < WAYS; i++) {
        place = set[i].account == NULL || (place->account != NULL && set[i].until_ms < place->until_ms)
                    ? &set[i]
                    : place;
    }
    *place =
        (struct kept){.digest = *digest, .account = account, .until_ms = env_now_ms(l->env) + LOGIN_KEPT_MS};
}

/* Returns the hash table slot that records a successful login of user NAME from ADDRESS. RET_PAIR gets the
 * hash of both, which is the value to store there. */
static uint64_t *place_of(struct login *l, const char *name, uint64_t address, uint64_t *ret_pair)
{
    *ret_pair = short_hash(l, name, (const char *)&address, sizeof address);
    return &l->known[*ret_pair / 2 % ADDRESSES];
}

/* ---- failed logins ---- */

/* Returns the record of the address with HASH. Addresses that map to the same slot share their delays. */
static struct address *address_of(struct login *l, uint64_t hash)
{
    struct address *a = &l->addresses[hash / 2 % ADDRESSES];
    uint64_t now = env_now_ms(l->env);

    if (now - a->at_ms > FAILURES_KEPT_MS) {
        a->failures = 0;
    }
    a->at_ms = now;
    return a;
}

static void tell_next(struct login *l)
{
    uint64_t first = UINT64_MAX;

    LIST_EACH (&l->pauses, item) {
        const struct login_wait *w = CONTAINER_OF(item, struct login_wait, link);
        first = w->due_us < first ? w->due_us : first;
    }
    if (first != UINT64_MAX) {
        env_timer_start(l->env, l->timer, first);
    }
}

/* Schedules the verdict LOGIN_WRONG for the pending login W. The delay grows with the number of failed logins
 * from ADDRESS. */
static void pause_wrong(struct login *l, uint64_t address, struct login_wait *w)
{
    struct address *a = address_of(l, address);
    uint64_t ms = LOGIN_PAUSE_MS;

    for (unsigned i = 0; i < a->failures && ms < LOGIN_PAUSE_MAX_MS; i++) {
        ms *= 2;
    }
    metric_add(&l->metrics[M_WRONG], 1);
    w->due_us = env_now_us(l->env) + ms * 1000;
    list_push(&l->pauses, &w->link);
    tell_next(l);
}

static void on_time(void *owner)
{
    struct login *l = CAST(struct login, owner, LOGIN_MAGIC);
    uint64_t now = env_now_us(l->env);
    struct list *item = l->pauses.next;

    /* Restart the search after each delayed login's callback, because it may remove other logins from the
     * list. */
    while (item != &l->pauses) {
        struct login_wait *w = CONTAINER_OF(item, struct login_wait, link);

        item = item->next;
        if (w->due_us <= now) {
            list_remove(&w->link);
            w->done(w, LOGIN_WRONG, NULL);
            item = l->pauses.next;
        }
    }
    tell_next(l);
}

/* ---- pending password checks ---- */

static void free_job(struct job *job)
{
    list_remove(&job->link);
    sodium_memzero(job->given, sizeof job->given);
    accounts_release(job->accounts);
    free(job);
}

static void on_compared(struct thread *thread, struct list *item)
{
    struct login *l = CONTAINER_OF(thread, struct login, thread);
    struct job *job = CONTAINER_OF(item, struct job, work);
    struct account *account = job->result == 0 ? account_now(job->account, env_wall_ms(l->env)) : NULL;
    uint64_t pair, *place;

    if (account != NULL) {
        keep(l, &job->digest, account);
        address_of(l, job->address)->failures = 0;
        place = place_of(l, account->name, job->address, &pair);
        *place = pair;
    }
    while (!list_empty(&job->waits)) {
        struct login_wait *w = CONTAINER_OF(job->waits.next, struct login_wait, link);

        list_remove(&w->link);
        if (account != NULL) {
            metric_add(&l->metrics[M_RIGHT], 1);
            w->done(w, LOGIN_RIGHT, account);
        } else if (job->result == Q_NOMEM) {
            metric_add(&l->metrics[M_BUSY], 1);
            w->done(w, LOGIN_NO_MEMORY, NULL);
        } else {
            pause_wrong(l, job->address, w);
        }
    }
    address_of(l, job->address)->failures += account == NULL && job->result != Q_NOMEM;
    free_job(job);
}

/* Queues a check of the password GIVEN against HASH. For an unknown user, or an account without a password,
 * HASH is another account's, so that the timing does not reveal which users exist. */
static enum login_verdict enqueue(struct login *l, const struct digest_of_login *digest, uint64_t address,
                                  const char *name, struct account *account, const char *hash,
                                  const char *given, struct login_wait *w)
{
    unsigned jobs = 0, own = 0;
    uint64_t pair, *place = place_of(l, name, address, &pair);

    LIST_EACH (&l->jobs, item) {
        struct job *job = CONTAINER_OF(item, struct job, link);

        if (memcmp(&job->digest, digest, sizeof *digest) == 0 && job->accounts == l->accounts) {
            list_push(&job->waits, &w->link);
            return LOGIN_LATER;
        }
        jobs++;
        own += job->address == address;
    }
    struct job *job = jobs < LOGIN_QUEUE_MAX && own < LOGIN_QUEUE_EACH ? calloc(1, sizeof *job) : NULL;
    if (job == NULL) {
        metric_add(&l->metrics[M_BUSY], 1);
        return LOGIN_BUSY;
    }
    job->digest = *digest;
    job->address = address;
    job->known = *place == pair;
    job->accounts = accounts_hold(l->accounts);
    job->account = account;
    job->hash = hash;
    memcpy(job->given, given, strlen(given) + 1);
    list_init(&job->waits);
    list_push(&job->waits, &w->link);
    list_push(&l->jobs, &job->link);
    if (!l->compares) {
        begin_next(l);
    }
    return LOGIN_LATER;
}

/* ---- parsing and checking the Authorization header ---- */

/* Returns the text after SCHEME and its blanks, or NULL if AUTHORIZATION has another scheme. */
static const char *behind(const char *authorization, const char *scheme)
{
    size_t n = strlen(scheme);

    return strncasecmp(authorization, scheme, n) == 0 && authorization[n] == ' '
               ? authorization + n + strspn(authorization + n, " ")
               : NULL;
}

/* Decodes LETTERS, the base64 of NAME:PASSWORD, into TO as two NUL-terminated strings. False if invalid. */
static bool read_basic(const char *letters, char to[CREDENTIALS_MAX], char **ret_password)
{
    struct buf text;
    bool good;

    buf_init(&text, CREDENTIALS_MAX - 1);
    good = base64_put_decoded(&text, letters, strlen(letters)) && text.failed == Q_OK && text.len > 0 &&
           memchr(text.data, 0, text.len) == NULL;
    if (good) {
        memcpy(to, text.data, text.len);
        to[text.len] = '\0';
        *ret_password = strchr(to, ':');
        good = *ret_password != NULL;
    }
    if (good) {
        *(*ret_password)++ = '\0';
    }
    buf_wipe(&text);
    return good;
}

/* Checks the PASSWORD of user NAME. Returns LOGIN_RIGHT or LOGIN_WRONG at once if no slow hash must be
 * computed; otherwise tries to queue the check, and returns the result of enqueue(). */
static enum login_verdict try_password(struct login *l, const struct digest_of_login *digest,
                                       const char *name, const char *password, uint64_t address,
                                       struct login_wait *w, struct account **ret_account)
{
    struct account *account = accounts_find(l->accounts, name, strlen(name));
    const char *hash;

    if (account != NULL && account->password == NULL) {
        account = NULL;
    }
    if (account != NULL && !account->hashed) {
        *ret_account = accounts_check_password(account->password, false, password) == 0 ? account : NULL;
        return *ret_account != NULL ? LOGIN_RIGHT : LOGIN_WRONG;
    }
    hash = account != NULL ? account->password : l->accounts->hash;
    return hash != NULL ? enqueue(l, digest, address, name, account, hash, password, w) : LOGIN_WRONG;
}

enum login_verdict login_try(struct login *l, const char *authorization, const char *address,
                             struct login_wait *w, struct account **ret_account)
{
    struct digest_of_login digest = digest_of(l, authorization, strlen(authorization));
    const char *token = behind(authorization, "Bearer"), *basic = behind(authorization, "Basic");
    enum login_verdict verdict = LOGIN_WRONG;
    uint64_t from = short_hash(l, address, "", 0);
    char credentials[CREDENTIALS_MAX], *password;

    *ret_account = NULL;
    list_init(&w->link);
    if (token != NULL) {
        *ret_account = accounts_find_token(l->accounts, token, strlen(token));
        verdict = *ret_account != NULL ? LOGIN_RIGHT : LOGIN_WRONG;
    } else if (basic != NULL && read_basic(basic, credentials, &password)) {
        verdict = try_password(l, &digest, credentials, password, from, w, ret_account);
    }
    sodium_memzero(credentials, sizeof credentials);
    if (verdict == LOGIN_RIGHT) {
        *ret_account = account_now(*ret_account, env_wall_ms(l->env));
        verdict = *ret_account != NULL ? LOGIN_RIGHT : LOGIN_WRONG;
    }
    if (verdict == LOGIN_RIGHT) {
        keep(l, &digest, *ret_account);
        metric_add(&l->metrics[M_RIGHT], 1);
    } else if (verdict == LOGIN_WRONG) {
        pause_wrong(l, from, w);
        address_of(l, from)->failures++;
        verdict = LOGIN_LATER;
    }
    return verdict;
}

/* Publishes 48 bits of each digest of the accounts: Prometheus keeps only 53 bits of a number. */
static void measure_accounts(struct login *l)
{
    metric_set(&l->metrics[M_DIGEST], (int64_t)(get_le64(l->accounts->digest) >> 16));
    metric_set(&l->metrics[M_FULL_DIGEST], (int64_t)(get_le64(l->accounts->full_digest) >> 16));
}

int login_new(uv_loop_t *loop, struct env *env, struct accounts *accounts, struct metrics *metrics,
              struct login **ret_login, struct error *e)
{
    static const char logins[] = "HTTP logins that were checked, and not found in the login cache.";
    const struct metric table[M_COUNT] = {
        [M_RIGHT] = {.name = "quorate_logins_total", .labels = "result=\"right\"", .help = logins},
        [M_WRONG] = {.name = "quorate_logins_total", .labels = "result=\"wrong\"", .help = logins},
        [M_BUSY] = {.name = "quorate_logins_total", .labels = "result=\"busy\"", .help = logins},
        [M_DIGEST] = {.kind = METRIC_GAUGE,
                      .name = "quorate_accounts_digest",
                      .help = "Hash of the accounts, to compare between nodes."},
        [M_FULL_DIGEST] = {.kind = METRIC_GAUGE,
                           .name = "quorate_accounts_full_digest",
                           .help = "Hash of the accounts, including their tokens."},
    };
    struct login *l = calloc(1, sizeof *l);
    const struct thread_config config = {.loop = loop,
                                         .name = "quorate-login",
                                         .serve = compare,
                                         .done = on_compared,
                                         .settled = begin_next,
                                         .owner = l};
    int rv = l != NULL && (l->timer = env_timer_new(env, on_time, l)) != NULL
                 ? thread_init(&l->thread, &config, e)
                 : error_set(e, Q_NOMEM, "out of memory for logins");

    if (rv != 0) {
        env_timer_free(env, l != NULL ? l->timer : NULL);
        accounts_release(accounts);
        free(l);
        return rv;
    }
    l->magic = LOGIN_MAGIC;
    l->env = env;
    l->accounts = accounts;
    env_random(env, l->key, sizeof l->key);
    memcpy(l->metrics, table, sizeof table);
    measure_accounts(l);
    list_init(&l->pauses);
    list_init(&l->jobs);
    metrics_register(metrics, l->metrics, M_COUNT);
    *ret_login = l;
    return 0;
}

static void on_closed(uv_handle_t *thread)
{
    struct login *l = CAST(struct login, thread->data, LOGIN_MAGIC);

    accounts_release(l->accounts);
    sodium_memzero(l, sizeof *l);
    free(l);
}

void login_free(struct login *l)
{
    if (l == NULL) {
        return;
    }
    thread_close(&l->thread, on_closed);
    LIST_EACH_SAFE (&l->jobs, item) {
        struct job *job = CONTAINER_OF(item, struct job, link);

        while (list_pop(&job->waits) != NULL) {
        }
        free_job(job);
    }
    while (list_pop(&l->pauses) != NULL) {
    }
    env_timer_free(l->env, l->timer);
}

void login_set_accounts(struct login *l, struct accounts *accounts)
{
    memset(l->kept, 0, sizeof l->kept);
    accounts_replace(l->accounts, accounts);
    accounts_release(l->accounts);
    l->accounts = accounts;
    measure_accounts(l);
}

struct accounts *login_accounts(const struct login *l)
{
    return l->accounts;
}
