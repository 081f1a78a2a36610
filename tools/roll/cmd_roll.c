/* `weir roll`: restarts the nodes of a cluster one at a time, by the command in --exec. */
#include "tools/cli/commands.h"
#include "tools/roll/before_stop.h"
#include "tools/roll/roll_run.h"

/* clang-format off */
const struct flag flags_roll[] = {
    {"exec", 0, FLAG_TEXT, "COMMAND", NULL, NULL, "the command that restarts a node and returns when it has been restarted; {host} and {id} are replaced"},
    {"check", 0, FLAG_BOOL, NULL, NULL, NULL, "restart nothing, and exit with 1 if a node is down; for a rolling restart that another program runs"},
    {"before-stop", 0, FLAG_NUMBER, "ID", NULL, NULL, "announce that this broker is about to stop, and wait up to --timeout for the nodes whose return makes that harmless"},
    FLAGS_ROLL, FLAGS_CLIENT, {0}};
/* clang-format on */

static void run_before_stop(struct tool *t, const struct roll_options *o)
{
    const int64_t node = flag_number(&t->flags, "before-stop");
    const bool has_other_action = flag_given(&t->flags, "exec") || o->checks || o->dry_run;

    if (has_other_action || o->nodes.n > 0)
        tool_usage(t, "--before-stop can't be combined with --exec, --check, --dry-run and --nodes");
    else if (node < 0 || node > INT32_MAX)
        tool_usage(t, "--before-stop takes the id of a broker");
    else
        before_stop_wait(t, (int32_t)node, min(o->timeout_ms, (int64_t)INT32_MAX));
}

void cmd_roll(struct tool *t)
{
    const char *exec = flag_text(&t->flags, "exec");
    struct roll_options o;

    t->world->interruptible(t->world->arg);
    if (!roll_parse_flags(t, &o) || !tool_read_client_options(t, "bootstrap-server"))
        return;
    o.checks = flag_given(&t->flags, "check");
    if (flag_given(&t->flags, "before-stop")) {
        run_before_stop(t, &o);
        return;
    }
    if (!exec && !o.dry_run && !o.checks) {
        tool_usage(
            t,
            "roll needs the command that restarts a node: --exec 'ssh {host} sudo systemctl restart weir'; "
            "--dry-run only prints the order");
        return;
    }
    if (roll_use_exec(t, "roll", &o))
        roll_run(t, &o);
}
