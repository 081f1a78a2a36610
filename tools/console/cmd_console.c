/* `weir produce`, `weir consume`, `weir sql` and `weir perf`. They need librdkafka, so each of
 * them replaces this process by weir-console. */
#include "tools/cli/commands.h"

void cmd_produce(struct tool *t)
{
    tool_exec(t, "weir-console", "produce");
}

void cmd_consume(struct tool *t)
{
    tool_exec(t, "weir-console", "consume");
}

void cmd_sql(struct tool *t)
{
    tool_exec(t, "weir-console", "sql");
}

void cmd_perf_produce(struct tool *t)
{
    tool_exec(t, "weir-console", "perf-produce");
}

void cmd_perf_consume(struct tool *t)
{
    tool_exec(t, "weir-console", "perf-consume");
}
