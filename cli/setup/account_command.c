/* account hash, account token: values for the file of accounts. */
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/common/command.h"
#include "cli/net/credentials.h"
#include "cli/setup/setup_files.h"

enum { TOKEN_BYTES = 32 };

static int run_hash(const struct args *a, struct error *e)
{
    char password[CREDENTIALS_TEXT_MAX], hash[ACCOUNT_HASH_MAX];
    int rv = credentials_ask("Password", true, password, e);

    if (rv == 0 && password[0] == '\0') {
        rv = error_set(e, Q_INVALID, "the password is empty");
    }
    rv = rv == 0 ? account_hash(password, hash, e) : rv;
    explicit_bzero(password, sizeof password);
    if (rv == 0) {
        printf(args_flag(a, "json") ? "{\"password\":\"%s\"}\n" : "%s\n", hash);
    }
    return rv;
}

static int run_token(const struct args *a, struct error *e)
{
    const char *name = a->words[0];
    unsigned char bytes[TOKEN_BYTES], digest[crypto_hash_sha256_BYTES];
    char token[2 * sizeof bytes], hash[2 * sizeof digest + 1];
    struct stat st;

    if (name[0] == '\0' || strpbrk(name, "\"\\:") != NULL) { /* it goes into a line of JSON as it is */
        error_set(e, Q_INVALID, "the name of an account has no colon, quote or backslash");
        return OUTCOME_USAGE;
    }
    if (sodium_init() < 0) {
        return error_set(e, Q_IO, "there are no random numbers");
    }
    randombytes_buf(bytes, sizeof bytes);
    sodium_bin2base64(token, sizeof token, bytes, sizeof bytes, sodium_base64_VARIANT_URLSAFE_NO_PADDING);
    crypto_hash_sha256(digest, (const unsigned char *)token, strlen(token));
    sodium_bin2hex(hash, sizeof hash, digest, sizeof digest);
    if (fstat(STDOUT_FILENO, &st) == 0 && S_ISREG(st.st_mode)) {
        fchmod(STDOUT_FILENO, SETUP_OWNER); /* as --token-file demands it; which says so if this fails */
    }
    if (args_flag(a, "json")) {
        printf("{\"token\":\"%s\",\"token_sha256\":\"%s\"}\n", token, hash);
    } else {
        printf("%s\n", token);
        fprintf(stderr,
                "for the file of accounts, with the permissions that it needs:\n"
                "{\"username\": \"%s\", \"token_sha256\": \"%s\", \"perms\": [\"query\"]}\n",
                name, hash);
    }
    return 0;
}

const struct command account_commands[] = {
    {"account hash", "", "print the hash of a password, for the file of accounts",
     "The password is typed, or the first line of standard input. The hash is the value of\n"
     "\"password\" in the file that the option auth of quorated names.\n",
     .offline = true, .run = run_hash},
    {"account token", "NAME", "make a token, and its line for the file of accounts",
     "The token goes to standard output: > FILE, which only you can read then, and later\n"
     "--token-file FILE. The line for the file of accounts goes to standard error; the token\n"
     "cannot be read out of it.\n",
     .words_min = 1, .offline = true, .run = run_token},
    {.name = NULL},
};
