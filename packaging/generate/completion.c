#include "packaging/generate/generate.h"

#include <string.h>

#include "base/object.h"
#include "node/options/options.h"

static const char source[] = "Written by quorate-generate from the tables of the programs.";

/* TEXT between single quotes. Each byte of SPECIAL gets a backslash. */
static void put_quoted(FILE *to, const char *text, const char *special, const char *quote)
{
    for (; *text != 0; text++) {
        if (*text == '\'') {
            fputs(quote, to);
        } else if (*text != '`') { /* of Markdown */
            if (strchr(special, *text) != NULL) {
                fputc('\\', to);
            }
            fputc(*text, to);
        }
    }
}

static bool names_file(const char *value)
{
    return value != NULL && (strstr(value, "FILE") != NULL || strstr(value, "DIR") != NULL);
}

static bool is_family(const struct command *command)
{
    return command->name[family_length(command)] != 0;
}

static const char *second_word(const struct command *command)
{
    return command->name + family_length(command) + 1;
}

/* ---- bash ---- */

/* An option that takes a value ends in =, and one that takes a file in =@. */
static void bash_options(FILE *to, const struct args_option *table, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        const char *value = "";

        if (table[i].value != NULL) {
            value = names_file(table[i].value) ? "=@" : "=";
        }
        fprintf(to, " --%s%s", table[i].name, value);
    }
}

static const char bash_function[] =
    "_quorate()\n"
    "{\n"
    "    local current=${COMP_WORDS[COMP_CWORD]} first='' second='' options value='' word i\n"
    "    COMPREPLY=()\n"
    "    options=$(_quorate_options '')\n"
    "    for ((i = 1; i < COMP_CWORD; i++)); do\n"
    "        word=${COMP_WORDS[i]}\n"
    "        if [[ $word = '=' ]]; then\n"
    "            continue\n"
    "        elif [[ -n $value ]]; then\n"
    "            value=''\n"
    "        elif [[ $word = -* ]]; then\n"
    "            [[ \" $options \" != *\" $word=@ \"* ]] || value=file\n"
    "            [[ \" $options \" != *\" $word= \"* ]] || value=text\n"
    "        elif [[ -z $first ]]; then\n"
    "            first=$word\n"
    "            options+=\" $(_quorate_options \"$first\")\"\n"
    "        elif [[ -z $second ]]; then\n"
    "            second=$word\n"
    "            options+=\" $(_quorate_options \"$first $second\")\"\n"
    "        fi\n"
    "    done\n"
    "    [[ $current != '=' ]] || current=''\n"
    "    if [[ $value = text ]]; then\n"
    "        return\n"
    "    elif [[ $value = file ]]; then\n"
    "        compopt -o default\n"
    "    elif [[ $current = -* ]]; then\n"
    "        options=${options//=@/}\n"
    "        mapfile -t COMPREPLY < <(compgen -W \"${options//=/}\" -- \"$current\")\n"
    "    elif [[ -z $first || (-z $second && -n $(_quorate_words \"$first\")) ]]; then\n"
    "        mapfile -t COMPREPLY < <(compgen -W \"$(_quorate_words \"$first\")\" -- \"$current\")\n"
    "    else\n"
    "        compopt -o default\n"
    "    fi\n"
    "}\n"
    "complete -F _quorate quorate\n"
    "\n"
    "_quorated()\n"
    "{\n"
    "    local current=${COMP_WORDS[COMP_CWORD]}\n"
    "    COMPREPLY=()\n"
    "    if [[ $current = -* ]]; then\n"
    "        mapfile -t COMPREPLY < <(compgen -W \"$quorated_options\" -- \"$current\")\n"
    "    else\n"
    "        compopt -o default\n"
    "    fi\n"
    "}\n"
    "complete -F _quorated quorated\n";

void completion_bash(FILE *to, UNUSED const char *date)
{
    unsigned count;
    const struct args_option *common = args_common_options(&count);

    fprintf(to,
            "# bash completion for quorate and quorated. %s\n"
            "_quorate_words()\n{\n    case $1 in\n    '') echo '",
            source);
    for (unsigned i = 0; command_at(i) != NULL; i++) {
        if (begins_family(i)) {
            fprintf(to, "%s%.*s", i > 0 ? " " : "", family_length(command_at(i)), command_at(i)->name);
        }
    }
    for (unsigned i = 0; command_at(i) != NULL; i++) {
        const struct command *command = command_at(i);
        if (begins_family(i)) {
            fputs("' ;;\n", to);
        }
        if (is_family(command)) {
            begins_family(i) ? fprintf(to, "    %.*s) echo '", family_length(command), command->name)
                             : fputc(' ', to);
            fputs(second_word(command), to);
        } else {
            fprintf(to, "    %s) echo '", command->name);
        }
    }
    fputs("' ;;\n    esac\n}\n_quorate_options()\n{\n    case $1 in\n    '') echo '", to);
    bash_options(to, common, count);
    fputs("' ;;\n", to);
    for (unsigned i = 0; command_at(i) != NULL; i++) {
        fprintf(to, "    '%s') echo '", command_at(i)->name);
        bash_options(to, command_at(i)->options, command_at(i)->option_count);
        fputs("' ;;\n", to);
    }
    fputs("    esac\n}\nquorated_options='--help --version", to);
    for (enum option i = 0; i < OPTION_COUNT; i++) {
        if (!options_is_secret(i)) {
            fprintf(to, " --%s", options_name(i));
        }
    }
    fprintf(to, "'\n\n%s", bash_function);
}

/* ---- zsh ---- */

static void zsh_option(FILE *to, const char *name, const char *help, const char *value)
{
    fprintf(to, " \\\n            '--%s[", name);
    put_quoted(to, help, "[]:\\", "'\\''");
    fputc(']', to);
    if (value != NULL) {
        fputc(':', to);
        put_quoted(to, value, ":\\", "'\\''");
        fputs(names_file(value) ? ":_files" : ": ", to);
    }
    fputc('\'', to);
}

static void zsh_options(FILE *to, const struct args_option *table, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        zsh_option(to, table[i].name, table[i].help, table[i].value);
    }
}

static void zsh_word(FILE *to, const char *word, int n, const char *help)
{
    fprintf(to, " '%.*s:", n, word);
    put_quoted(to, help, ":\\", "'\\''");
    fputc('\'', to);
}

void completion_zsh(FILE *to, UNUSED const char *date)
{
    unsigned count;
    const struct args_option *common = args_common_options(&count);

    fprintf(to,
            "#compdef quorate quorated\n"
            "# %s\n"
            "if [[ $service = quorated ]]; then\n    _arguments",
            source);
    for (enum option i = 0; i < OPTION_COUNT; i++) {
        if (!options_is_secret(i)) {
            zsh_option(to, options_name(i), options_row(i)->help, options_value(options_row(i)->kind));
        }
    }
    fputs("\n    return\nfi\nlocal -a words_here\nif ((CURRENT == 2)); then\n    words_here=(", to);
    for (unsigned i = 0; command_at(i) != NULL; i++) {
        const struct command *command = command_at(i);
        if (begins_family(i)) {
            zsh_word(to, command->name, family_length(command),
                     is_family(command) ? "a group of commands" : command->summary);
        }
    }
    fputs(")\n    _describe command words_here\n    return\nfi\nif ((CURRENT == 3)); then\n    case "
          "$words[2] in",
          to);
    for (unsigned i = 0; command_at(i) != NULL; i++) {
        const struct command *command = command_at(i);
        if (!is_family(command)) {
            continue;
        }
        if (begins_family(i)) {
            fprintf(to, "\n    %.*s) words_here=(", family_length(command), command->name);
        }
        zsh_word(to, second_word(command), (int)strlen(second_word(command)), command->summary);
        if (command_at(i + 1) == NULL || begins_family(i + 1)) {
            fputs(") ;;", to);
        }
    }
    fputs("\n    esac\n    if (($#words_here)); then\n        _describe command words_here\n        return\n"
          "    fi\nfi\nlocal -a common=(",
          to);
    zsh_options(to, common, count);
    fputs(" '*:file:_files')\ncase \"$words[2] $words[3]\" in\n", to);
    for (unsigned i = 0; command_at(i) != NULL; i++) {
        const struct command *command = command_at(i);
        fprintf(to, "    '%s'%s) _arguments", command->name, is_family(command) ? "" : "\\ *");
        zsh_options(to, command->options, command->option_count);
        fputs(" $common ;;\n", to);
    }
    fputs("    *) _arguments $common ;;\nesac\n", to);
}

/* ---- fish ---- */

static void fish_line(FILE *to, const char *condition, const char *kind, const char *word, int n,
                      const char *help)
{
    fprintf(to, "complete -c quorate -n '%s' %s %.*s -d '", condition, kind, n, word);
    put_quoted(to, help, "\\", "\\'");
    fputs("'\n", to);
}

static void fish_options(FILE *to, const char *condition, const struct args_option *table, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        const char *kind = "-l";

        if (table[i].value != NULL) {
            kind = names_file(table[i].value) ? "-r -F -l" : "-x -l";
        }
        fish_line(to, condition, kind, table[i].name, (int)strlen(table[i].name), table[i].help);
    }
}

void completion_fish(FILE *to, UNUSED const char *date)
{
    unsigned count;
    const struct args_option *common = args_common_options(&count);

    fprintf(to,
            "# fish completion for quorate and quorated. %s\n"
            "function __quorate_begins # WORDS...: whether the words that are no options begin with these\n"
            "    set -l words (string match -v -- '-*' (commandline -opc)[2..])\n"
            "    string match -q -- \"$argv *\" \"$words \"\n"
            "end\n"
            "function __quorate_is # WORDS...: whether there are no others\n"
            "    set -l words (string match -v -- '-*' (commandline -opc)[2..])\n"
            "    test \"$words\" = \"$argv\"\n"
            "end\n",
            source);
    fish_options(to, "true", common, count);
    for (unsigned i = 0; command_at(i) != NULL; i++) {
        const struct command *command = command_at(i);
        char condition[80];

        if (begins_family(i)) {
            fish_line(to, "__quorate_is", "-f -a", command->name, family_length(command),
                      is_family(command) ? "a group of commands" : command->summary);
        }
        if (is_family(command)) {
            snprintf(condition, sizeof condition, "__quorate_is %.*s", family_length(command), command->name);
            fish_line(to, condition, "-f -a", second_word(command), (int)strlen(second_word(command)),
                      command->summary);
        }
        snprintf(condition, sizeof condition, "__quorate_begins %s", command->name);
        fish_options(to, condition, command->options, command->option_count);
    }
    for (enum option i = 0; i < OPTION_COUNT; i++) {
        if (!options_is_secret(i)) {
            fprintf(to, "complete -c quorated -l %s %s -d '", options_name(i),
                    options_row(i)->kind == OPTION_FLAG ? "" : "-r");
            put_quoted(to, options_row(i)->help, "\\", "\\'");
            fputs("'\n", to);
        }
    }
}
