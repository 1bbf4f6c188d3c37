/* aws_role: asks Amazon's services for the temporary keys of a role. The AWS_ variables name the endpoints.
 *
 *     role:eks   STS, with the token of AWS_WEB_IDENTITY_TOKEN_FILE; without that variable as role:ecs
 *     role:ecs   the agent of the container: that of ECS, or of EKS Pod Identity
 *     role:ec2   the metadata service of the instance, version 2
 *
 * It follows no redirect, and uses a proxy only for STS. No error shows a token or a key.
 *
 * Threads: any thread; aws_role_fetch() blocks. */
#ifndef QUORATE_BACKUP_S3_AWS_ROLE_H
#define QUORATE_BACKUP_S3_AWS_ROLE_H

#include "backup/s3/credentials.h"
#include "base/buf.h"

enum { AWS_ROLE_URL_MAX = 1024 };

struct aws_role_endpoint {
    enum { AWS_ROLE_STS, AWS_ROLE_CONTAINER, AWS_ROLE_INSTANCE } service;
    char url[AWS_ROLE_URL_MAX];
    char host[300]; /* with the port, if one was given */
    bool uses_proxy;
};

/* Opens no connection. ROLE has passed credentials_check_role(), and REGION bucket_parse(). Errors: Q_INVALID
 * a variable is missing or malformed. */
[[nodiscard]] int aws_role_locate(const char *role, const char *region,
                                  struct aws_role_endpoint *ret_endpoint, struct error *e);
/* RET_ANSWER is empty, and gets the document with the keys: XML from STS, else JSON. CA_FILE may be "".
 * Errors: Q_INVALID a token is missing or malformed; Q_IO, Q_TOO_BIG, Q_NOMEM. */
[[nodiscard]] int aws_role_fetch(const struct aws_role_endpoint *endpoint, const char *ca_file,
                                 struct buf *ret_answer, struct error *e);

#endif
