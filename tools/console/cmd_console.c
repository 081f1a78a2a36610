/* `weir produce`, `weir consume`, `weir sql` and `weir perf`. They need librdkafka, so each of
 * them replaces this process by weir-console. */
#include "tools/cli/commands.h"

/* Adds --raw if weir was called by the name of one of Kafka's scripts, because those scripts know no schemas.
 * weir-console can't decide that itself: it doesn't learn by which name weir was called. */
static void add_raw_flag_for_script(struct tool *t)
{
    char **argv = arena_array(&t->arena, char *, t->argc + 1);

    if (!t->as_script)
        return;
    t->argv = memcpy(argv, t->argv, (size_t)t->argc * sizeof(*argv));
    t->argv[t->argc++] = "--raw";
}

void cmd_produce(struct tool *t)
{
    add_raw_flag_for_script(t);
    tool_exec(t, "weir-console", "produce");
}

void cmd_consume(struct tool *t)
{
    add_raw_flag_for_script(t);
    tool_exec(t, "weir-console", "consume");
}

void cmd_sql(struct tool *t)
{
    tool_exec(t, "weir-console", "sql");
}

void cmd_sql_server(struct tool *t)
{
    tool_exec(t, "weir-console", "sql-server");
}

void cmd_perf_produce(struct tool *t)
{
    tool_exec(t, "weir-console", "perf-produce");
}

void cmd_perf_consume(struct tool *t)
{
    tool_exec(t, "weir-console", "perf-consume");
}
