/* `weir roll`: restarts the nodes of a cluster one at a time, by the command in --exec. */
#include "tools/cli/commands.h"
#include "tools/roll/processes.h"
#include "tools/roll/roll_run.h"

/* clang-format off */
const struct flag flags_roll[] = {
    {"exec", 0, FLAG_TEXT, "COMMAND", NULL, NULL, "the command that restarts a node and returns when it has been restarted; {host} and {id} are replaced"},
    FLAGS_ROLL, FLAGS_CLIENT, {0}};
/* clang-format on */

/* The host name comes from the cluster and becomes part of a shell command, so it must not contain anything special. */
static bool is_shell_safe(struct slice host)
{
    for (size_t i = 0; i < host.len; i++)
        if (!strchr("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.:_-", host.p[i]) ||
            !host.p[i])
            return false;
    return host.len > 0 && host.p[0] != '-';
}

static const char *expand_restart_command(struct tool *t, const char *text, int32_t id, struct slice host)
{
    struct bytes out;
    char *command;

    bytes_init(&out, t->heap);
    while (*text) {
        if (strncmp(text, "{host}", 6) == 0) {
            bytes_add(&out, host.p, host.len);
            text += 6;
        } else if (strncmp(text, "{id}", 4) == 0) {
            bytes_printf(&out, "%d", id);
            text += 4;
        } else {
            bytes_add(&out, text++, 1);
        }
    }
    command = arena_str(&t->arena, bytes_slice(&out));
    bytes_drop(&out);
    return command;
}

static const char *run_restart_command(void *arg, int32_t id, struct slice host)
{
    struct tool *t = arg;
    const char *command = expand_restart_command(t, flag_text(&t->flags, "exec"), id, host);
    const bool needs_host = strstr(flag_text(&t->flags, "exec"), "{host}") != NULL;
    int code;

    if (needs_host && host.len == 0)
        return "it is down, and the cluster doesn't say what its {host} is. Run your command for it by hand";
    if (needs_host && !is_shell_safe(host))
        return "its host name has characters that have a special meaning in a shell";
    code = process_run_shell(arena_printf(&t->arena, "exec >&2; %s", command)); /* stdout may be JSON */
    return code ? arena_printf(&t->arena, "`%s` exited with code %d", command, code) : NULL;
}

/* Quotes a text for the shell. */
static const char *shell_quote(struct tool *t, const char *text)
{
    const char *out = "'";

    for (; *text; text++)
        out = arena_printf(&t->arena, *text == '\'' ? "%s'\\''" : "%s%c", out, *text);
    return arena_printf(&t->arena, "%s'", out);
}

void roll_use_exec(struct tool *t, const char *command, struct roll_options *o)
{
    const char *exec = flag_text(&t->flags, "exec"), *config = flag_text(&t->flags, "command-config");

    o->restart = run_restart_command;
    o->arg = t;
    if (exec)
        o->again = arena_printf(&t->arena, "weir %s --bootstrap-server %s%s%s%s --timeout %d --exec %s",
                                command, t->options.bootstrap, config ? " --command-config " : "",
                                config ? config : "", o->allow_unavailable ? " --allow-unavailable" : "",
                                (int)(o->timeout_ms / 1000), shell_quote(t, exec));
}

void cmd_roll(struct tool *t)
{
    const char *exec = flag_text(&t->flags, "exec");
    struct roll_options o;

    t->world->interruptible(t->world->arg);
    if (!roll_parse_flags(t, &o) || !tool_read_client_options(t, "bootstrap-server"))
        return;
    if (!exec && !o.dry_run) {
        tool_usage(
            t,
            "roll needs the command that restarts a node: --exec 'ssh {host} sudo systemctl restart weir'; "
            "--dry-run only prints the order");
        return;
    }
    roll_use_exec(t, "roll", &o);
    roll_run(t, &o);
}
