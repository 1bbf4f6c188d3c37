/* credentials: reads the keys and settings for an object store, from a file in the format of
 * ~/.aws/credentials or from the AWS_ variables. It only notes a role or a credential_process; temporary_keys
 * gets their keys. A role is never a default, and a process comes only from the file.
 *
 * In a file, it reads the lines before any section, and the section that AWS_PROFILE names, or [default].
 * Unknown names are ignored. With a file, the keys and the token come only from that file; a variable fills
 * in a setting that the file lacks. No error message contains a value.
 *
 * Settings that are still missing come from the configuration of AWS tools: AWS_CONFIG_FILE, else .aws/config
 * beside a file .aws/credentials, else ~/.aws/config if there is no file.
 *
 * Threads: any thread; blocks. */
#ifndef QUORATE_BACKUP_S3_CREDENTIALS_H
#define QUORATE_BACKUP_S3_CREDENTIALS_H

#include "base/error.h"

enum {
    CREDENTIALS_KEY_MAX = 256,
    CREDENTIALS_PROCESS_MAX = 4096,
    CREDENTIALS_REGION_MAX = 64,
    CREDENTIALS_TOKEN_MAX = 8192,
    CREDENTIALS_TIMEOUT_S = 20,
    CREDENTIALS_TIMEOUT_MAX_S = 120,
};

/* "" means not set. All strings but CA_FILE and PROCESS are printable ASCII without blanks. */
struct credentials {
    char key_id[CREDENTIALS_KEY_MAX], secret[CREDENTIALS_KEY_MAX], token[CREDENTIALS_TOKEN_MAX];
    char role[16], process[CREDENTIALS_PROCESS_MAX]; /* at most one is set, and then no key is */
    char region[CREDENTIALS_REGION_MAX], endpoint[512], ca_file[4096];
    /* From .aws/config. A region in the host name takes precedence. */
    char configured_region[CREDENTIALS_REGION_MAX];
    char addressing[16];                /* "virtual", "path" or "auto" */
    char encryption[32], kms_key[2048]; /* server-side encryption of new objects */
    unsigned timeout_s;                 /* time without a response before an attempt fails */
};

/* True if FILE, the value of backup-credentials, is meant as a role, such as role:ec2, and not as a path. */
bool credentials_is_role(const char *file);
/* Errors: Q_INVALID the role is unknown. */
[[nodiscard]] int credentials_check_role(const char *role, struct error *e);
/* Returns the environment variable NAME, or NULL if it is not set or is empty. */
const char *credentials_variable(const char *name);

/* FILE may be NULL, "" or a role. Opens no connection and runs no command. Errors: Q_INVALID a key is
 * missing, a value is malformed, or the file cannot be opened; Q_DENIED other users can read it; Q_IO,
 * Q_NOMEM. The caller wipes RET_CREDENTIALS, also after a failure. */
[[nodiscard]] int credentials_read(const char *file, struct credentials *ret_credentials, struct error *e);

#endif
