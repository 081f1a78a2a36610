/* Finds the command that the arguments name, and prints the help texts. */
#include "tools/cli/commands.h"
#include "base/text/text.h"
#include "cluster/findings.h"
#include "tools/cli/profile.h"
#include "tools/cli/screen.h"
#include "tools/cli/short_form.h"

static const struct command commands[] = {
#define HEADING(text)
#define COMMAND(name, second, script, words, id, summary, details)                                           \
    {name, second, script, words, flags_##id, cmd_##id, summary, details},
#include "tools/cli/commands.def"
#undef COMMAND
#undef HEADING
};
static const int commands_n = sizeof(commands) / sizeof(commands[0]);

static const char *full_name(struct tool *t, const char *name, const char *second)
{
    return second ? arena_printf(&t->arena, "%s %s", name, second) : name;
}

/* Finds the command for a script name such as kafka-topics.sh. Some packages omit the .sh. */
static const struct command *find_command_by_script(const char *word)
{
    const char *slash = strrchr(word, '/');
    const char *base = slash ? slash + 1 : word;
    size_t len = strlen(base);

    if (len > 3 && strcmp(base + len - 3, ".sh") == 0)
        len -= 3;
    for (int i = 0; i < commands_n; i++) {
        const char *script = commands[i].script;

        if (script && strncmp(script, base, len) == 0 && strcmp(script + len, ".sh") == 0)
            return &commands[i];
    }
    return NULL;
}

/* Returns true if the command takes its action and its topic or group as plain words. A subcommand, such as
 * `weir topics undelete`, has flags of its own. */
static bool has_short_forms(const struct tool *t, const struct command *c)
{
    return !t->as_script && !c->second && short_form_exists(c->name);
}

/* Finds the command that the first one or two words name. `second` may be any word, or "". The last match
 * wins, because commands.def lists a command of two words, such as `cluster resize`, after the command of its
 * first word. */
static const struct command *find_command_by_words(const char *first, const char *second)
{
    const struct command *found = NULL;

    for (const struct command *c = commands; c < commands + commands_n; c++)
        if (strcmp(first, c->name) == 0 && (!c->second || strcmp(second, c->second) == 0))
            found = c;
    return found;
}

/* ---- help ---- */

enum { SUMMARY_COLUMN = 23 };

static void print_summary(struct tool *t, const char *name, const char *second, const char *summary)
{
    bytes_printf(&t->out, "  %-*s  ", SUMMARY_COLUMN - 4, full_name(t, name, second));
    text_print_wrapped(summary, SUMMARY_COLUMN, screen_width(t), &t->out);
}

static void print_command_overview(struct tool *t)
{
    static const struct {
        const char *heading, *name, *second, *summary;
    } lines[] = {
#define HEADING(text)                                              {.heading = text},
#define COMMAND(name, second, script, words, id, summary, details) {NULL, name, second, summary},
#include "tools/cli/commands.def"
#undef COMMAND
#undef HEADING
    };

    bytes_printf(&t->out, "Usage: weir COMMAND [FLAGS]\n");
    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
        if (lines[i].heading)
            bytes_printf(&t->out, "\n%s\n", lines[i].heading);
        else
            print_summary(t, lines[i].name, lines[i].second, lines[i].summary);
    }
    bytes_printf(&t->out, "\n`weir help COMMAND` lists its flags.\n");
}

static void print_subcommands(struct tool *t, const char *name)
{
    bytes_printf(&t->out, "Usage: weir %s COMMAND [FLAGS]\n\n", name);
    for (const struct command *c = commands; c < commands + commands_n; c++)
        if (strcmp(c->name, name) == 0)
            print_summary(t, c->name, c->second, c->summary);
    bytes_printf(&t->out, "\n`weir help %s COMMAND` lists its flags.\n", name);
}

/* Returns the second words of the commands that begin with `name`, separated by commas, or "" if there are
 * none. */
static const char *subcommands_text(struct tool *t, const char *name)
{
    const char *text = "";

    for (int i = 0; i < commands_n; i++)
        if (commands[i].second && strcmp(commands[i].name, name) == 0)
            text = arena_printf(&t->arena, "%s%s%s", text, *text ? ", " : "", commands[i].second);
    return text;
}

static void report_unknown_command(struct tool *t, const char *word)
{
    const char **names = arena_array(&t->arena, const char *, commands_n);

    for (int i = 0; i < commands_n; i++)
        names[i] = commands[i].name;
    if (*word == '-') {
        tool_usage(t, "flags come after the command: weir COMMAND %.*s ...; `weir help` lists the commands",
                   (int)strcspn(word, "="), word);
        return;
    }
    if (subcommands_text(t, word)[0]) {
        tool_usage(t, "%s needs one of %s; `weir help %s` describes them", word, subcommands_text(t, word),
                   word);
        return;
    }
    const char *near = closest_spelling(word, names, commands_n);
    if (near)
        tool_usage(t, "there is no command \"%s\"; did you mean \"%s\"? `weir help` lists them", word, near);
    else
        tool_usage(t, "there is no command \"%s\"; `weir help` lists them", word);
}

static void print_command_help(struct tool *t, const struct command *c)
{
    struct table table;

    bytes_printf(&t->out, "weir %s: %s", full_name(t, c->name, c->second), c->summary);
    if (c->details)
        bytes_printf(&t->out, ": %s", c->details);
    if (c->script)
        bytes_printf(&t->out, " (like %s)", c->script);
    bytes_printf(&t->out, "\n\n");
    if (has_short_forms(t, c)) {
        bytes_printf(&t->out, "Short forms, and what they stand for\n");
        short_form_build_help_table(c->name, &table, &t->arena);
        table_print(&table, screen_width(t), &t->out);
        table_drop(&table);
        bytes_printf(&t->out, "\nFlags\n");
    }
    flags_build_help_table(c->flags, &table, &t->arena);
    table_print(&table, screen_width(t), &t->out);
    table_drop(&table);
}

static bool is_help(const char *word)
{
    return strcmp(word, "help") == 0 || strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0;
}

/* Prints the help for the words after `weir help`. Missing words are "". */
static void print_help(struct tool *t, const char *first, const char *second)
{
    const struct command *c = find_command_by_words(first, second);

    if (!c)
        c = find_command_by_script(first);
    if (c)
        print_command_help(t, c);
    else if (!*first || is_help(first) || strcmp(first, "version") == 0)
        print_command_overview(t);
    else if (subcommands_text(t, first)[0] && (!*second || is_help(second)))
        print_subcommands(t, first);
    else
        report_unknown_command(t, first);
}

static const char *word_at(int argc, char **argv, int i)
{
    return i < argc ? argv[i] : "";
}

/* Handles arguments that name no command: they ask for help or the version, or are wrong. */
static void run_without_command(struct tool *t, int argc, char **argv)
{
    const char *first = word_at(argc, argv, 1), *second = word_at(argc, argv, 2);

    screen_choose_format(t, false);
    if (argc < 2) {
        print_command_overview(t);
        t->exit = EXIT_USAGE;
    } else if (is_help(first)) {
        print_help(t, second, word_at(argc, argv, 3));
    } else if (strcmp(first, "version") == 0 || strcmp(first, "--version") == 0) {
        bytes_printf(&t->out, "weir %s (as Kafka %s)\n", WEIR_VERSION_TEXT, KAFKA_VERSION_TEXT);
    } else if (is_help(argv[argc - 1])) {
        print_help(t, first, "");
    } else {
        report_unknown_command(t, first);
    }
}

/* ---- running a command ---- */

/* Adjusts the exit code for those who expect other codes than weir's usual ones:
 * - To a monitoring system, the exit codes 1 and 2 of `weir status` are warnings about the cluster. So if the
 *   command itself fails, it exits with 3 (unknown).
 * - Kafka's scripts have one code for every failure, and some exit with 0 although the cluster has refused
 *   the request. */
void command_set_exit_code(struct tool *t)
{
    void (*run)(struct tool *) = t->command ? t->command->run : NULL;

    if (t->ended && run == cmd_status)
        t->exit = VERDICT_UNKNOWN;
    if (!t->as_script)
        return;
    if (t->exit == EXIT_FAILED && (run == cmd_consumer_groups || (run == cmd_delete_records && !t->ended)))
        t->exit = EXIT_OK;
    if (t->exit == EXIT_FAILED && run == cmd_share_groups && !flag_given(&t->flags, "reset-offsets"))
        t->exit = EXIT_OK;
    if (t->exit == EXIT_USAGE)
        t->exit = EXIT_FAILED;
}

/* Returns the command that carries out the action: `weir groups describe` is `weir consumer-groups
 * describe`. */
static const struct command *choose_delegate(struct tool *t, const struct command *c)
{
    const char *name = t->as_script ? NULL : short_form_delegate(c->name);
    const struct command *delegate = name ? find_command_by_words(name, "") : NULL;

    if (delegate && short_form_is_delegated(c->name, delegate->flags, t->argc, t->argv, &t->arena))
        return delegate;
    return c;
}

/* Parses the command's arguments into t->flags. Returns false after printing an error. */
static bool parse_arguments(struct tool *t, const struct command *c)
{
    struct bytes why;
    bool parsed;

    bytes_init(&why, t->heap);
    if (has_short_forms(t, c))
        parsed = short_form_parse(&t->flags, c->name, c->flags, t->argc, t->argv, &t->arena, &why);
    else
        parsed = flags_parse(&t->flags, c->flags, t->argc, t->argv, c->words, &t->arena, &why);
    if (!parsed && why.p[why.len - 1] == '.') /* the message already ends with advice */
        tool_usage(t, "%.*s", STR(why));
    else if (!parsed)
        tool_usage(t, "%.*s%s `weir %s --help` lists the flags", STR(why),
                   why.p[why.len - 1] == '?' ? "" : ";", full_name(t, c->name, c->second));
    bytes_drop(&why);
    return parsed;
}

/* The flags that choose the cluster may stand between the two words of a command, as they do in a shell's alias.
 * Returns the arguments with the two words together: `topics -b HOST undelete` becomes `topics undelete -b HOST`. */
static char **join_command_words(struct tool *t, int argc, char **argv)
{
    static const struct flag connection_flags[] = {FLAGS_CONNECTION, {0}};
    struct bytes why = {.heap = t->heap};
    struct flags f = {0};

    /* Parsing stops at the first flag that doesn't choose the cluster, such as --json. Errors are ignored here,
     * because parse_arguments() reports them later. */
    if (argc > 2)
        (void)flags_parse(&f, connection_flags, argc - 2, argv + 2, argc, &t->arena, &why);
    bytes_drop(&why);

    const struct command *c = f.n_rest > 0 ? find_command_by_words(argv[1], f.rest[0]) : NULL;
    if (!c || !c->second)
        return argv;

    char **joined = arena_array(&t->arena, char *, argc + 1);
    int next = 3;

    joined[0] = argv[0];
    joined[1] = argv[1];
    for (int i = 2; i < argc; i++)
        if (argv[i] == f.rest[0])
            joined[2] = argv[i];
        else
            joined[next++] = argv[i];
    return joined;
}

void command_run(struct tool *t, int argc, char **argv)
{
    const struct command *c = find_command_by_script(argv[0]);
    int used = 1; /* how many words of argv name the program and the command */

    if (!c) {
        argv = join_command_words(t, argc, argv);
        c = find_command_by_words(word_at(argc, argv, 1), word_at(argc, argv, 2));
        if (!c) {
            run_without_command(t, argc, argv);
            return;
        }
        used = c->second ? 3 : 2;
    }
    t->as_script = used == 1;
    t->argc = argc - used;
    t->argv = argv + used;
    t->command = c = choose_delegate(t, c);
    if (!parse_arguments(t, c))
        return;
    screen_choose_format(t, flag_given(&t->flags, "json"));

    const bool has_address_as_word = c->run == cmd_e2e_latency && t->flags.n_rest > 0;

    /* A --version with a value is the version of a schema, and doesn't ask for weir's version. */
    if (flag_given(&t->flags, "help"))
        print_command_help(t, c);
    else if (flag_given(&t->flags, "version") && !flag_text(&t->flags, "version"))
        bytes_printf(&t->out, "%s\n", WEIR_VERSION_TEXT);
    else if (profile_choose_cluster(t, has_address_as_word))
        c->run(t);
    if (t->cleanup)
        t->cleanup(t);
}
