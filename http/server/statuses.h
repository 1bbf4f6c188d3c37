/* statuses: the table of the HTTP statuses that a response may have, for the server and the reference. */
#ifndef QUORATE_HTTP_SERVER_STATUSES_H
#define QUORATE_HTTP_SERVER_STATUSES_H

struct http_status {
    int status;
    const char *text;
    const char *help; /* explains the status in docs/reference, in Markdown; NULL if the status is unused */
};

const struct http_status *statuses_all(unsigned *ret_count);
/* Returns the reason phrase of STATUS, such as "Not Found". */
const char *statuses_text(int status);

#endif
