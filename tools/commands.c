/* Finds the command that the arguments name, and prints the help texts. */
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/health/diagnosis.h"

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
    const char *slash = strrchr(word, '/'), *base = slash ? slash + 1 : word;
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

static const struct command *find_command_by_arguments(int argc, char **argv, int *used)
{
    for (int i = 0; i < commands_n; i++) {
        const struct command *c = &commands[i];

        if (argc < 2 || strcmp(argv[1], c->name) != 0)
            continue;
        if (c->second && (argc < 3 || strcmp(argv[2], c->second) != 0))
            continue;
        *used = c->second ? 3 : 2;
        return c;
    }
    return NULL;
}

static void print_command_overview(struct tool *t)
{
    enum { SUMMARY_COLUMN = 23 };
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
        if (lines[i].heading) {
            bytes_printf(&t->out, "\n%s\n", lines[i].heading);
            continue;
        }
        bytes_printf(&t->out, "  %-*s", SUMMARY_COLUMN - 2, full_name(t, lines[i].name, lines[i].second));
        text_print_wrapped(lines[i].summary, SUMMARY_COLUMN, screen_width(t), &t->out);
    }
    bytes_printf(&t->out, "\n`weir COMMAND --help` lists its flags.\n");
}

/* Lists the subcommands of a command. "": it has none, or doesn't exist. */
static const char *subcommands_text(struct tool *t, const char *name)
{
    const char *text = "";

    for (int i = 0; i < commands_n; i++)
        if (commands[i].second && strcmp(commands[i].name, name) == 0)
            text = arena_printf(&t->arena, "%s%s%s", text, *text ? ", " : "", commands[i].second);
    return text;
}

static void print_help_or_unknown_command(struct tool *t, int argc, char **argv)
{
    const char **names = arena_alloc(&t->arena, (size_t)commands_n * sizeof(*names));
    const char *near;

    for (int i = 0; i < commands_n; i++)
        names[i] = commands[i].name;
    if (argc < 2 || strcmp(argv[1], "help") == 0 || strcmp(argv[1], "--help") == 0 ||
        strcmp(argv[1], "-h") == 0) {
        screen_choose_format(t, false);
        print_command_overview(t);
        t->exit = argc < 2 ? EXIT_USAGE : EXIT_OK;
    } else if (strcmp(argv[1], "version") == 0 || strcmp(argv[1], "--version") == 0) {
        bytes_printf(&t->out, "weir %s (as Kafka %s)\n", WEIR_VERSION_TEXT, KAFKA_VERSION_TEXT);
    } else if (subcommands_text(t, argv[1])[0]) {
        tool_usage(t, "weir %s needs one of %s; `weir help` describes them", argv[1],
                   subcommands_text(t, argv[1]));
    } else if ((near = closest_spelling(argv[1], names, commands_n))) {
        tool_usage(t, "there is no command \"%s\"; did you mean \"%s\"? `weir help` lists them", argv[1],
                   near);
    } else {
        tool_usage(t, "there is no command \"%s\"; `weir help` lists them", argv[1]);
    }
}

static void print_command_help(struct tool *t)
{
    const struct command *c = t->command;
    struct table table;

    bytes_printf(&t->out, "weir %s: %s", full_name(t, c->name, c->second), c->summary);
    if (c->details)
        bytes_printf(&t->out, ": %s", c->details);
    if (c->script)
        bytes_printf(&t->out, " (like %s)", c->script);
    bytes_printf(&t->out, "\n\n");
    flags_build_help_table(c->flags, &table, t->heap);
    table_print_list(&table, screen_width(t), &t->out);
    table_drop(&table);
}

static void set_default_from_env(struct tool *t, const char *flag, const char *variable)
{
    const char *value = t->world->env ? t->world->env(t->world->arg, variable) : NULL;

    if (value && *value && flag_is_defined(&t->flags, flag))
        flag_set_default(&t->flags, flag, value);
}

static bool has_flag(const struct tool *t, const char *flag)
{
    return flag_is_defined(&t->flags, flag) && flag_given(&t->flags, flag);
}

/* The console clients read --command-config on top of its older names, so there the variable would override a flag. */
static void set_defaults_from_env(struct tool *t)
{
    set_default_from_env(t, "bootstrap-server", "WEIR_BOOTSTRAP_SERVERS");
    if (!has_flag(t, "producer.config") && !has_flag(t, "consumer.config"))
        set_default_from_env(t, "command-config", "WEIR_COMMAND_CONFIG");
}

/* To a monitoring system, the exit codes 1 and 2 of `weir status` are warnings about the cluster. So if the command itself fails,
 * it exits with 3 (unknown). Kafka's scripts have one code for every failure, and some exit with 0 although the cluster has
 * refused the request. */
void command_set_exit_code(struct tool *t)
{
    void (*run)(struct tool *) = t->command ? t->command->run : NULL;

    if (t->ended && run == cmd_status)
        t->exit = VERDICT_UNKNOWN;
    if (!t->as_script)
        return;
    if (t->exit == EXIT_FAILED && (run == cmd_consumer_groups || (run == cmd_delete_records && !t->ended)))
        t->exit = EXIT_OK;
    if (t->exit == EXIT_USAGE)
        t->exit = EXIT_FAILED;
}

void command_run(struct tool *t, int argc, char **argv)
{
    const struct command *c = find_command_by_script(argv[0]);
    struct bytes why;
    int used = 1;

    bytes_init(&why, t->heap);
    if (!c)
        c = find_command_by_arguments(argc, argv, &used);
    if (!c) {
        print_help_or_unknown_command(t, argc, argv);
        return;
    }
    t->command = c;
    t->as_script = used == 1;
    t->argc = argc - used;
    t->argv = argv + used;
    bool parsed = flags_parse(&t->flags, c->flags, t->argc, t->argv, c->words, &t->arena, &why);
    if (!parsed && why.p[why.len - 1] == '.') /* the message already ends with advice */
        tool_usage(t, "%.*s", (int)why.len, (char *)why.p);
    else if (!parsed)
        tool_usage(t, "%.*s; `weir %s --help` lists the flags", (int)why.len, (char *)why.p,
                   full_name(t, c->name, c->second));
    bytes_drop(&why);
    if (!parsed)
        return;
    screen_choose_format(t, flag_given(&t->flags, "json"));
    set_defaults_from_env(t);
    if (flag_given(&t->flags, "help"))
        print_command_help(t);
    else if (flag_given(&t->flags, "version"))
        bytes_printf(&t->out, "%s\n", WEIR_VERSION_TEXT);
    else
        c->run(t);
    if (t->cleanup)
        t->cleanup(t, t->cleanup_arg);
}
