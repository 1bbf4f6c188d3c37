#include "http/access/account_warning.h"

#include "base/word.h"

static bool looks_like_hash(const char *password)
{
    return word_matches_any(password, WORD_LIST("$[1-7y]$*", "$2?$*", "$gy$*", "$apr1$*", "$argon2*$*",
                                                "$scrypt$*", "*pbkdf2*$*", "{*SHA*}*"));
}

const char *account_warning(const struct account *a)
{
    if (a == a->owner->everybody && (a->password != NULL || a->has_token || a->certificate != NULL)) {
        return "every client has the permissions of the account *, without its password, token or "
               "certificate";
    }
    if (a->password != NULL && !a->hashed && looks_like_hash(a->password)) {
        return "a hash other than Argon2id or bcrypt is taken as a plain password: use quorate account hash";
    }
    if (a->repeats_token) {
        return "an earlier account has the same token, which logs in to the last of them: use quorate "
               "account token";
    }
    return NULL;
}
