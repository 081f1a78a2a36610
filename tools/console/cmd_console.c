/* `weir produce`, `weir consume`, `weir sql` and `weir perf`. They need librdkafka, so each of
 * them replaces this process by weir-console. */
#include "tools/cli/commands.h"

/* Kafka's scripts know no schemas, and weir-console doesn't know by which name it was called. */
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
