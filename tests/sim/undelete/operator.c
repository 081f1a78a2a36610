/* The operator of the scenario `undelete`, who runs the real commands on a machine of their own. The judge of
 * refusals is here too: without faults, the command must succeed unless too few logs can be left. */
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"
#include "tools/cli/commands.h"
#include "world.h"

enum { WORDS_MAX = 16, SHORT_PATIENCE_S = 7, PATIENCE_S = 45, NOISY_TRIES = 4, KILLED = -1 };

/* ---- one run of a command ---- */

struct command_process {
    struct undelete_world *w;
    struct tool tool;
    struct tool_world world;
    struct msg start;
    char *argv[WORDS_MAX];
    int argc;
    struct incarnation *deleted; /* it keeps the output; may be NULL */
    const char *last_error;
    bool has_ended;
};

static void on_write(void *arg, int fd, struct slice text)
{
    struct command_process *p = arg;

    sim_note(p->w->s, "COMMAND prints %.*s", STR(text));
    if (fd == 2)
        p->last_error = arena_str(&p->w->ledger.arena, text);
    if (p->deleted)
        bytes_printf(&p->deleted->output, "%.*s", STR(text));
}

static int no_terminal(void *arg)
{
    return 0;
}

static bool no_input(void *arg, char *to, size_t size)
{
    return false;
}

static const char *no_variable(void *arg, const char *name)
{
    return NULL;
}

static void ignore(void *arg)
{
}

static void let_loops_run(void *arg)
{
    io_sleep(((struct command_process *)arg)->tool.io, 3 * NS_PER_MS);
}

static void run_main_thread(struct msg *start)
{
    struct command_process *p = container_of(start, struct command_process, start);

    command_run(&p->tool, p->argc, p->argv);
    tool_flush(&p->tool);
    p->has_ended = true;
}

static struct command_process *start_command(struct undelete_world *w, const char *line,
                                             struct incarnation *deleted)
{
    struct arena *a = &w->ledger.arena;
    struct command_process *p = arena_alloc(a, sizeof(*p));
    struct io *io = sim_node(w->s, UNDELETE_COMMAND_NODE);
    char *rest = (char *)arena_printf(a, "weir topics %s -b 10.0.0.1:9092,10.0.0.2:9092,10.0.0.3:9092", line);

    sim_note(w->s, "COMMAND %s", rest);
    *p = (struct command_process){.w = w,
                                  .deleted = deleted,
                                  .last_error = "",
                                  .world = {.write = on_write,
                                            .env = no_variable,
                                            .terminal_lines = no_terminal,
                                            .terminal_columns = no_terminal,
                                            .read_line = no_input,
                                            .interruptible = ignore,
                                            .yield = let_loops_run,
                                            .arg = p}};
    while (rest)
        p->argv[p->argc++] = strsep(&rest, " ");
    tool_init(&p->tool, io, &p->world);
    loop_post(loop_start(io, LOOP_DISK, "main"), &p->start, run_main_thread);
    return p;
}

static void await_command(struct command_process *p, int64_t patience_ns)
{
    const int64_t deadline = sim_now(p->w->s) + patience_ns;

    while (!p->has_ended && sim_now(p->w->s) < deadline)
        undelete_run(p->w, 20 * NS_PER_MS);
}

/* Waits for the command, and kills it if that takes too long. Returns its exit code, or KILLED. */
static int end_command(struct command_process *p, int64_t patience_ns)
{
    struct undelete_world *w = p->w;

    await_command(p, patience_ns);
    sim_crash(w->s, UNDELETE_COMMAND_NODE, SIM_PROCESS);
    sim_note(w->s, "COMMAND %s", p->has_ended ? "has ended" : "is killed");
    return p->has_ended ? p->tool.exit : KILLED;
}

static const char *id_text(struct undelete_world *w, const struct incarnation *t)
{
    char *id = arena_alloc(&w->ledger.arena, UUID_TEXT_LEN + 1);

    uuid_text(t->id, id);
    return id;
}

/* ---- whether a refusal is justified ---- */

/* Returns true if the faults may have left too little to be sure of a partition's records. Two intact
 * witnesses are enough, and so are all witnesses, or one that was in sync and running at the deletion. A replica
 * without records has no files, so a broker that has missed the deletion can't tell them from lost ones. */
static bool may_lack_logs(const struct undelete_world *w, const struct incarnation *t)
{
    const uint32_t usable = ~t->harmed & ~(w->away_node ? NODE_BIT(w->away_node) : 0);

    for (int i = 0; i < t->n_partitions; i++) {
        const struct last_state *p = &t->partitions[i];
        const uint32_t present = p->put_away | (w->has_noise ? 0 : t->undisturbed);
        const uint32_t with_files = lineage_has_records(&w->ledger, t, i) ? p->witnesses : present;
        const uint32_t intact = p->witnesses & with_files & usable;
        const bool has_sure_log = p->isr & intact & present;

        if (__builtin_popcount(intact) < 2 && intact != p->witnesses && !has_sure_log)
            return true;
    }
    return false;
}

static struct incarnation *find_successor(struct undelete_world *w, const struct incarnation *deleted)
{
    struct incarnation *newest = NULL;

    for (struct incarnation *t = w->ledger.all; t < w->ledger.all + w->ledger.n; t++)
        if (t->parent == deleted && (t->gone_by == STILL || !t->is_closed))
            newest = t;
    return newest;
}

/* Returns true if the undeletion has begun, and may need the broker that is away: it has begun with that
 * broker's log, or the other logs may be incomplete. */
static bool may_wait_for_broker(struct undelete_world *w, const struct incarnation *deleted)
{
    const struct incarnation *t = find_successor(w, deleted);

    if (t && w->away_node && w->ledger.lacks_coordinator) /* the groups can't get their offsets */
        return true;
    for (int i = 0; t && w->away_node && i < t->n_partitions; i++) {
        const bool needs_its_log = may_lack_logs(w, deleted) && !deleted->is_loss_accepted;

        if (t->partitions[i].witnesses & NODE_BIT(w->away_node) &&
            (needs_its_log || t->unfenced_at_birth & NODE_BIT(w->away_node)))
            return true;
    }
    return false;
}

enum result { UNDELETED, REFUSED, INTERRUPTED };

struct attempt {
    struct undelete_world *w;
    struct incarnation *deleted;
    int name;
    bool replaces;
    int n_noisy_failures;
};

/* Judges a command that has failed although the faults had ended. */
static enum result judge_failure(struct attempt *a, const struct command_process *p)
{
    struct undelete_world *w = a->w;
    const struct incarnation *t = a->deleted;
    const char *why = p->has_ended ? p->last_error : "it doesn't end";
    const bool doubts_leader = strstr(why, "ends at offset") || strstr(why, "were removed while");

    if (strstr(why, "exists again") && !a->replaces && w->ledger.current[a->name]) {
        tally_add(TALLY_undelete_refused_name_taken, 1);
        a->replaces = true;
        return INTERRUPTED;
    }
    if (strstr(why, "while it was being") && t->is_closed) {
        tally_add(TALLY_undelete_refused_never_opened, 1);
        return REFUSED;
    }
    if (strstr(why, "too few of its in-sync replicas") && may_lack_logs(w, t) && !t->is_loss_accepted) {
        tally_add(TALLY_undelete_refused_too_few_logs, 1);
        return REFUSED;
    }
    if (doubts_leader && t->harmed && may_lack_logs(w, t) && !t->is_loss_accepted) {
        tally_add(TALLY_undelete_refused_short_log, 1);
        return REFUSED;
    }
    /* The damaged log may have been the only one with the newest records of acks=1, so the refusal is right.
     * But enough logs are intact, so the ledger goes on demanding all committed records. */
    if (doubts_leader && t->harmed && !t->gives_up_uncommitted) {
        tally_add(TALLY_undelete_refused_short_log, 1);
        a->deleted->gives_up_uncommitted = true;
        return INTERRUPTED;
    }
    if (!p->has_ended && may_wait_for_broker(w, t)) {
        tally_add(TALLY_undelete_waited_for_broker, 1);
        return REFUSED;
    }
    /* The only log may be damaged, and then needs `weir scrub --skip`. --accept-loss gives up the other logs. */
    const bool may_have_one_log = may_lack_logs(w, t) || t->is_loss_accepted;

    if (!p->has_ended && w->has_bad_disk && t->harmed && may_have_one_log) {
        tally_add(TALLY_undelete_waited_for_repair, 1);
        return REFUSED;
    }
    const bool may_be_noise = w->has_noise && p->has_ended && ++a->n_noisy_failures < NOISY_TRIES;

    SIM_CHECK(may_be_noise || !t->is_remembered, "incarnation %d isn't undeleted, without need: %s",
              t->number, why);
    tally_add(TALLY_undelete_failed_by_noise, 1);
    return INTERRUPTED;
}

/* ---- undeleting ---- */

static struct command_process *start_undeleting(struct attempt *a)
{
    struct undelete_world *w = a->w;
    const struct incarnation *t = a->deleted;
    const struct incarnation *begun = find_successor(w, t);
    int n_namesakes = 0;

    for (int i = 0; i < w->ledger.n; i++)
        n_namesakes += w->ledger.all[i].name == t->name;
    if (begun)
        a->name = begun->name;
    const char *topic = n_namesakes == 1 && t->name == a->name && !w->creates_automatically
                            ? undelete_topic_names[t->name]
                            : arena_printf(&w->ledger.arena, "--topic-id=%s", id_text(w, t));
    const char *as =
        a->name == t->name ? "" : arena_printf(&w->ledger.arena, " --as %s", undelete_topic_names[a->name]);

    const bool accepts_loss = t->is_loss_accepted || t->gives_up_uncommitted;

    return start_command(w,
                         arena_printf(&w->ledger.arena, "undelete %s%s%s%s", topic, as,
                                      a->replaces ? " --replace" : "", accepts_loss ? " --accept-loss" : ""),
                         a->deleted);
}

static void check_success(struct attempt *a)
{
    const struct incarnation *t = find_successor(a->w, a->deleted);

    SIM_CHECK(t && !t->is_closed && t->name == a->name,
              "the command reports success, but incarnation %d isn't back", a->deleted->number);
    tally_add(t->may_lack_records ? TALLY_undelete_successes_with_loss_accepted : TALLY_undelete_successes,
              1);
    tally_add(TALLY_undelete_successes_with_broker_down, a->w->away_node && !t->may_lack_records);
    tally_add(TALLY_undelete_renamed, a->name != a->deleted->name);
    tally_add(TALLY_undelete_replaced, a->replaces);
}

/* Under faults the command may fail for any reason, but its success counts. */
static void try_under_faults(struct attempt *a)
{
    struct undelete_world *w = a->w;
    struct command_process *p = start_undeleting(a);

    for (int faults = undelete_below(w, 3); faults > 0 && !p->has_ended; faults--) {
        undelete_run(w, 1 + undelete_below(w, NS_PER_S >> undelete_below(w, 5)));
        undelete_fault(w);
    }
    const int exit = end_command(p, undelete_below(w, 2 * NS_PER_S >> undelete_below(w, 6)));

    if (exit == 0)
        check_success(a);
    else
        tally_add(exit == KILLED ? TALLY_undelete_commands_killed : TALLY_undelete_failed_under_faults, 1);
}

static enum result try_without_faults(struct attempt *a)
{
    enum result result = INTERRUPTED;

    while (result == INTERRUPTED) {
        undelete_calm(a->w);
        if (!a->deleted->is_remembered) /* a killed command has opened the topic */
            return UNDELETED;
        struct command_process *p = start_undeleting(a);

        await_command(p, SHORT_PATIENCE_S * NS_PER_S);
        if (end_command(p, may_wait_for_broker(a->w, a->deleted) ? 0 : PATIENCE_S * NS_PER_S) == 0) {
            check_success(a);
            return UNDELETED;
        }
        result = judge_failure(a, p);
    }
    return result;
}

struct incarnation *undelete_operator_undelete(struct undelete_world *w, struct incarnation *deleted)
{
    struct attempt a = {.w = w, .deleted = deleted, .name = deleted->name};

    if (undelete_below(w, 4) == 0)
        a.name = undelete_below(w, NAMES);
    a.replaces = w->ledger.current[a.name] && undelete_below(w, 4) > 0;
    for (int tries = undelete_below(w, 3); tries > 0 && deleted->is_remembered; tries--)
        try_under_faults(&a);
    if (deleted->is_remembered && find_successor(w, deleted) && undelete_below(w, 8) == 0)
        return NULL; /* the operator leaves the topic closed, and may delete or replace it later */
    enum result result = try_without_faults(&a);

    if (result == REFUSED && w->away_node && undelete_below(w, 3) > 0) {
        w->ledger.troubled |= NODE_BIT(w->away_node);
        w->away_node = 0;
        result = try_without_faults(&a);
    }
    if (result == REFUSED && undelete_below(w, 3) > 0) {
        deleted->is_loss_accepted = true;
        result = try_without_faults(&a);
    }
    return result == UNDELETED ? find_successor(w, deleted) : NULL;
}

void undelete_operator_purge(struct undelete_world *w, struct incarnation *deleted)
{
    const char *line = deleted
                           ? arena_printf(&w->ledger.arena, "purge --yes --topic-id=%s", id_text(w, deleted))
                           : "purge --yes --all";

    for (struct incarnation *t = w->ledger.all; t < w->ledger.all + w->ledger.n; t++)
        t->may_be_purged |= t->is_remembered && (!deleted || t == deleted);
    const int exit = end_command(start_command(w, line, NULL), 5 * NS_PER_S);

    SIM_CHECK(exit != 0 || !deleted || !deleted->is_remembered, "incarnation %d wasn't purged",
              deleted->number);
    tally_add(TALLY_undelete_purges, exit == 0);
}
