/* quorate-generate DIR DATE: writes each file into DIR. */
#include "packaging/generate/generate.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

int family_length(const struct command *command)
{
    return (int)strcspn(command->name, " ");
}

bool begins_family(unsigned i)
{
    int n = family_length(command_at(i));

    return i == 0 || family_length(command_at(i - 1)) != n ||
           strncmp(command_at(i - 1)->name, command_at(i)->name, (size_t)n) != 0;
}

int main(int argc, char **argv)
{
    static const struct {
        const char *name;
        void (*write)(FILE *to, const char *date);
    } files[] = {
        {"quorated.8", manual_quorated}, {"quorate.1", manual_quorate},     {"quorate.bash", completion_bash},
        {"_quorate", completion_zsh},    {"quorate.fish", completion_fish},
    };
    char path[PATH_MAX];

    if (argc != 3) {
        fputs("usage: quorate-generate DIR DATE\n", stderr);
        return EXIT_FAILURE;
    }
    for (unsigned i = 0; i < sizeof files / sizeof files[0]; i++) {
        snprintf(path, sizeof path, "%s/%s", argv[1], files[i].name);
        FILE *file = fopen(path, "we");

        if (file != NULL) {
            files[i].write(file, argv[2]);
        }
        if (file == NULL || ferror(file) != 0 || fclose(file) != 0) {
            perror(path);
            return EXIT_FAILURE;
        }
    }
    return EXIT_SUCCESS;
}
