/* change_rows [--unseen] DATABASE SQL: changes rows in the file of a stopped node, and keeps the checksums of
 * its pages right. With --unseen the digest is made to fit too. Prints the number of changed rows. */
#include <stdio.h>
#include <string.h>

#include "tests/unit/storage/behind.h"

int main(int argc, char **argv)
{
    bool unseen = argc == 4 && strcmp(argv[1], "--unseen") == 0;

    if (argc != 3 && !unseen) {
        fputs("usage: change_rows [--unseen] DATABASE SQL\n", stderr);
        return 2;
    }
    printf("%d\n", (unseen ? behind_run_unseen : behind_run)(NULL, argv[argc - 2], argv[argc - 1]));
    return 0;
}
