#include "ledger_internal.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

static const int64_t LOOK_NS = 20000000;

/* ---- messages ---- */

static const char *name_of(const struct account *a)
{
    return a->partition->folder + 1;
}

/* Returns 13 for the nodes 1 and 3. */
static int digits_of(uint32_t nodes)
{
    int digits = 0;

    for (int node = 1; node <= VIEW_NODES_MAX; node++)
        digits = nodes & NODE_BIT(node) ? 10 * digits + node : digits;
    return digits;
}

__attribute__((format(printf, 3, 4))) static void tell(struct ledger *l, const struct account *a,
                                                       const char *format, ...)
{
    char text[400];
    va_list ap;

    va_start(ap, format);
    vsnprintf(text, sizeof(text), format, ap);
    va_end(ap);
    sim_note(l->s, "JUDGE %s: %s", a ? name_of(a) : "all", text);
    *vector_add(l->heap, &l->story) =
        (struct story_line){a, arena_printf(&l->arena, "%9.3f s  %s", (double)sim_now(l->s) / 1e9, text)};
}

void ledger_print_story(const struct ledger *l, const char *text)
{
    fflush(stdout);
    for (int i = 0; i < l->story.n; i++)
        if (!l->story.v[i].account || strstr(text, name_of(l->story.v[i].account)))
            fprintf(stderr, "%s\n", l->story.v[i].text);
}

static const char *describe(struct ledger *l, const struct account *a, const struct entry *e, int node,
                            const char *verb)
{
    return arena_printf(&l->scratch,
                        "%s: node %d %s the record at %lld of epoch %d (acknowledged at %.3f s by the ISR "
                        "%d, now on the nodes %d)",
                        name_of(a), node, verb, (long long)e->offset, e->epoch,
                        (double)e->acknowledged_ns / 1e9, digits_of(e->acknowledged_by),
                        digits_of(e->holders));
}

static void convict(struct ledger *l, const char *text)
{
    ledger_print_story(l, text);
    SIM_CHECK(false, "at %.3f s, %s", (double)sim_now(l->s) / 1e9, text);
}

/* ---- the promise ---- */

/* The outcome of a transaction is itself a record: first the coordinator's, and then the marker. It is in doubt if an exception has applied
 * to the one that held it at the time. A partition has one producer, so the next marker is the record's. */
static bool is_outcome_in_doubt(const struct ledger *l, const struct account *a, const struct entry *e)
{
    if (a->has_unseen_loss)
        return true;
    for (int i = 0; (a->has_loss || has_coordinator_loss(l)) && i < a->entries.n; i++) {
        const struct entry *next = a->entries.v[i];

        if (next->is_marker && next->offset > e->offset && next->epoch >= e->epoch &&
            (next->is_loss || (next->was_replicated && next->keepers)))
            return next->is_loss || next->follows_coordinator_loss;
    }
    return has_coordinator_loss(l);
}

static bool may_be_aborted(const struct ledger *l, const struct account *a, const struct entry *e)
{
    return e->commit && (*e->commit != COMMIT_ACKNOWLEDGED || is_outcome_in_doubt(l, a, e));
}

static bool may_be_committed(const struct ledger *l, const struct account *a, const struct entry *e)
{
    return !e->commit || *e->commit != COMMIT_NOT_REQUESTED || is_outcome_in_doubt(l, a, e);
}

static bool may_be_deleted(const struct ledger *l, const struct account *a, const struct entry *e)
{
    if (!a->partition->name.compacted)
        return e->offset < a->partition->name.deleted_below || e->timestamp < EXPIRED_BEFORE_MS;
    for (int i = a->entries.n - 1; i >= 0; i--) {
        const struct entry *newer = a->entries.v[i];
        /* `holders` omits a node that has lost an earlier record (see `torn`), and nodes whose files weren't read again yet. */
        const bool exists = newer->holders || (newer->acknowledged_by && newer->seen == l->pass);

        if (newer->key == e->key && newer->offset > e->offset && !newer->forged_on &&
            (exists || newer->is_loss) && may_be_committed(l, a, newer))
            return true;
    }
    return may_be_aborted(l, a, e);
}

static bool is_demanded(const struct ledger *l, const struct account *a, const struct entry *e)
{
    return e->acknowledged_by && !e->exception && !may_be_deleted(l, a, e);
}

static void grant_exception(struct ledger *l, struct account *a, struct entry *e, enum exception exception)
{
    if (e->exception)
        return;
    sim_note(l->s, "%s: exception %d applies to the record at %lld of epoch %d", name_of(a), exception,
             (long long)e->offset, e->epoch);
    if (exception != BEYOND_PROOF) /* too rare to be demanded of a run */
        tally_add(TALLY_outages_records_destroyed_by_faults + exception - DESTROYED, e->acknowledged_by != 0);
    e->exception = exception;
    e->is_loss |=
        e->was_replicated || l->rules.min_isr == 1 || e->acknowledged_by || bad_disks_nodes(l->disks);
    a->has_loss |= e->is_loss;
}

/* A record that has survived after all is demanded again. */
static void end_exceptions(const struct ledger *l, struct account *a)
{
    for (int i = 0; a->state.isr == a->state.replicas && !l->bad && i < a->entries.n; i++)
        if (a->entries.v[i]->keepers == a->state.replicas)
            a->entries.v[i]->exception = NO_EXCEPTION;
}

static bool has_loss_within(const struct account *a, int64_t first, int64_t last)
{
    for (int i = 0; i < a->entries.n; i++)
        if (a->entries.v[i]->is_loss && a->entries.v[i]->offset >= first && a->entries.v[i]->offset <= last)
            return true;
    return a->has_unseen_loss;
}

/* A leader that is cut off may still acknowledge records when the controller has emptied its ISR. */
static void add_keepers(const struct ledger *l, struct account *a, struct entry *e, uint32_t nodes)
{
    a->restarted &= a->state.isr;
    nodes &= ~a->restarted;
    nodes &= a->state.replicas; /* the last ISR may have a replica that a move has removed since */
    if (!e->forged_on)
        e->keepers |= e->holders & (a->state.isr ?: a->last_isr & ~bad_disks_nodes(l->disks)) & nodes;
    e->was_replicated |= __builtin_popcount(e->keepers) > 1;
}

/* ---- what a node does to its replica ---- */

static void check_set_aside(struct ledger *l, struct account *a, const struct entry *e, int node)
{
    struct replica *r = &a->replicas[node];

    if (!ledger_is_in_copy(l, a, e, node, "/weir-set-aside."))
        convict(l, describe(l, a, e, node,
                            is_intact(l, node) ? "is intact, and hasn't set aside" : "hasn't set aside"));
    tally_add(TALLY_outages_records_set_aside, 1);
    r->alarm = max(r->alarm, e->exception == BEYOND_PROOF || (e->exception == UNCLEAN_ELECTION && !e->was_hit)
                                 ? ALARM_CRITICAL
                                 : ALARM_NOTE);
    r->set_aside_ns = r->set_aside_ns ?: sim_now(l->s);
}

static void review_replica(struct ledger *l, struct account *a, int node)
{
    struct replica *r = &a->replicas[node];
    bool told = false;

    if (!r->has_changed)
        return;
    ledger_see_replica(l, a, node, false);
    struct losses lost = ledger_update_holders(l, a, node, false);

    for (int i = 0; i < lost.n; i++) {
        struct entry *e = lost.v[i];

        if (!is_intact(l, node) && !e->keepers && r->has_lost_id && r->has_lost_manifest &&
            ledger_is_in_copy(l, a, e, node, "-stray/"))
            grant_exception(l, a, e, BEYOND_PROOF); /* exception 5 */
        if (!e->acknowledged_by || may_be_deleted(l, a, e))
            continue;
        if (!told)
            tell(l, a, "node %d drops offsets %lld to %lld: it %s", node, (long long)lost.first,
                 (long long)lost.last, r->removal ?: "overwrites them");
        told = true;
        if (!is_intact(l, node) && !e->exception && ledger_is_beyond_proof(a, e, NODE_BIT(node))) {
            grant_exception(l, a, e, BEYOND_PROOF);
            check_set_aside(l, a, e, node);
        }
        if (is_intact(l, node) && !e->exception)
            convict(l, describe(l, a, e, node, "is intact, and has deleted"));
        if (is_intact(l, node) && e->exception != DESTROYED)
            check_set_aside(l, a, e, node);
    }
    for (int i = 0; i < a->entries.n; i++) {
        struct entry *e = a->entries.v[i];

        add_keepers(l, a, e, NODE_BIT(node));
        /* Where every true copy is lost, nobody can contradict the bad disk. */
        if (e->forged_on && e->holders & ~e->forged_on & NODE_BIT(node) && is_intact(l, node) &&
            !has_loss_within(a, e->offset, e->offset))
            convict(l, describe(l, a, e, node, "has copied what damage has made up:"));
    }
    r->has_changed = false;
    r->removal = NULL;
}

static void review_account(struct ledger *l, struct account *a)
{
    for (int node = 1; node <= l->view->n; node++)
        review_replica(l, a, node);
}

static void before_change(struct sim_watcher *w, int node, const char *path, enum sim_change change)
{
    static const char *const verbs[] = {
        [SIM_RESIZES] = "truncates", [SIM_RENAMES] = "renames", [SIM_REMOVES] = "removes"};
    struct ledger *l = container_of(w, struct ledger, watcher);

    for (struct account *a = l->accounts; a < l->accounts_end; a++) {
        const char *folder = strstr(path, a->partition->folder);
        struct replica *r = &a->replicas[node];

        if (!folder || (strchr(folder + 1, '/') && !ledger_is_segment(path)))
            continue;
        if (change != SIM_WRITES || r->removal)
            review_replica(l, a, node);
        if (change != SIM_WRITES)
            r->removal =
                arena_printf(&l->arena, "%s %s at %.3f s", verbs[change], path, (double)sim_now(l->s) / 1e9);
        r->has_changed = true;
    }
}

static void on_log_line(struct sim_watcher *w, int node, struct slice line)
{
    struct ledger *l = container_of(w, struct ledger, watcher);

    if (mentions(line, ".log is damaged from position") && !bad_disks_was_bad(l->disks, node, 0))
        convict(l, arena_printf(&l->scratch, "node %d has never had a bad disk, and says: %.*s", node,
                                STR(line)));
    for (struct account *a = l->accounts; a < l->accounts_end; a++) {
        if (!mentions(line, name_of(a)))
            continue;
        a->replicas[node].has_logged_set_aside |= mentions(line, "are set aside in");
    }
}

/* ---- what a fault does to it: exception 1 ---- */

static void before_fault(struct sim_watcher *w, int node)
{
    struct ledger *l = container_of(w, struct ledger, watcher);

    for (struct account *a = l->accounts; a < l->accounts_end; a++) {
        review_account(l, a);
        ledger_see_topic_ids(l, a, node, false);
    }
}

static void note_tears(struct ledger *l, struct account *a, int node)
{
    /* A power cut takes nothing that was synced, whatever a checkpoint from before a truncation says. */
    int64_t checkpoint = is_intact(l, node) ? 0 : -1;

    for (int i = 0; i < a->entries.n; i++) {
        struct entry *e = a->entries.v[i];

        /* The original of a move may be back, and have deleted more than its copy. */
        if (e->seen == l->pass || (e->forged_on && !is_intact(l, node)) ||
            (a->replicas[node].has_two_logs && may_be_deleted(l, a, e)))
            continue;
        if (e->outside_log_on & NODE_BIT(node)) /* recovery removes that file, and keeps the whole log */
            continue;
        /* A node may also have written its copy into a file that a fault had removed. */
        if (!(e->holders & NODE_BIT(node)) &&
            (is_intact(l, node) || !(e->acknowledged_by & NODE_BIT(node)) || may_be_deleted(l, a, e)))
            continue;
        if (checkpoint < 0)
            checkpoint = replica_files_read(l->s, &l->scratch, node, &a->partition->name).recovery_point;
        if (e->offset >= checkpoint) {
            e->torn |= NODE_BIT(node);
            a->replicas[node].torn_life = l->view->nodes[node]->lives;
        }
    }
}

static void assess_fault(struct ledger *l, struct account *a, int node, const char *damage)
{
    ledger_see_replica(l, a, node, true);
    note_tears(l, a, node);
    struct losses lost = ledger_update_holders(l, a, node, true);

    if (lost.n > 0 && !damage)
        a->restarted |= NODE_BIT(node);
    if (lost.n > 0)
        tell(l, a, "  that destroys %d records on node %d, from %lld to %lld", lost.n, node,
             (long long)lost.first, (long long)lost.last);
    for (int i = 0; i < lost.n; i++) {
        struct entry *e = lost.v[i];

        if (l->rules.durable && is_intact(l, node) && is_demanded(l, a, e))
            convict(l, describe(l, a, e, node, "has log.durable, and hadn't synced"));
        e->was_hit = true;
        if (!e->keepers)
            grant_exception(l, a, e, DESTROYED);
    }
    for (int i = 0; damage && i < a->entries.n;
         i++) /* with an ISR of one, only intact disks promise anything */
        if (a->entries.v[i]->keepers == NODE_BIT(node) &&
            __builtin_popcount(a->entries.v[i]->acknowledged_by) == 1)
            grant_exception(l, a, a->entries.v[i], DESTROYED);
}

static void after_fault(struct sim_watcher *w, int node, const char *damage)
{
    struct ledger *l = container_of(w, struct ledger, watcher);

    tell(l, NULL, "node %d: %s", node, damage ?: "power cut");
    for (struct account *a = l->accounts; a < l->accounts_end; a++) {
        ledger_see_topic_ids(l, a, node, damage != NULL);
        assess_fault(l, a, node, damage);
        for (int other = 1; other <= l->view->n; other++)
            if (other != node && !is_intact(l, other))
                assess_fault(l, a, other, NULL);
    }
}

/* ---- elections: exceptions 2 and 3 ---- */

/* The new leader wasn't in the ISR. */
static void assess_election(struct ledger *l, struct account *a, int leader)
{
    bool is_unclean = l->rules.allows_unclean || a->forced_elections > 0;
    uint32_t late = ledger_find_late_nodes(l, a) & ~NODE_BIT(leader);

    a->had_risky_election |= is_unclean || late;
    if (is_unclean)
        a->unclean_leader = leader;
    if (is_unclean || late)
        tell(l, a, "  that election %s be unclean; late nodes: %d", is_unclean ? "may" : "must not",
             digits_of(late));
    for (int node = 1; is_unclean && node <= l->view->n; node++)
        a->replicas[node].is_overruled |= !(a->replicas[node].led_isr & NODE_BIT(leader));
    for (int i = 0; i < a->entries.n; i++) {
        struct entry *e = a->entries.v[i];

        if (!e->keepers || (e->holders & NODE_BIT(leader) && is_intact(l, leader)))
            continue;
        if (is_unclean)
            grant_exception(l, a, e, UNCLEAN_ELECTION);
        else if (e->was_hit && !(e->keepers & ~late))
            grant_exception(l, a, e, RETURNED_LATE);
    }
}

/* Returns the replicas that a finished move has removed. The next move may add one again before the ledger looks: it is then being added
 * and wasn't before, or the removal has raised the leader epoch. */
static uint32_t find_removed(struct partition_state was, struct partition_state now)
{
    bool has_removal = now.leader_epoch - was.leader_epoch > (now.leader != was.leader);

    return was.replicas &
           (~now.replicas | (now.adding & ~now.isr & (has_removal ? UINT32_MAX : ~was.adding)));
}

/* The controller may end a move just before a power cut, and the decision commits after it. That is exception 1 for the new ISR: the
 * brokers have done the same as if the power had failed a moment later, when the removed replicas were gone. */
static bool is_destroyed_in_new_isr(const struct ledger *l, const struct entry *e, struct partition_state now)
{
    return !l->rules.durable && now.isr & l->absent & ~l->bad && !(e->keepers & now.replicas) &&
           !(now.isr & ~e->destroyed_on & ~l->bad);
}

static void change_state(struct ledger *l, struct account *a, struct partition_state now)
{
    uint32_t joined = now.isr & ~a->state.isr, removed = find_removed(a->state, now);
    uint32_t healed = joined & ~l->absent;

    review_account(l, a);
    tell(l, a, "leader %d in epoch %d, ISR %d of %d", now.leader, now.leader_epoch, digits_of(now.isr),
         digits_of(now.replicas));
    tally_add(TALLY_outages_finished_moves, removed != 0);
    if (now.leader > 0 && a->state.replicas && (a->state.leader <= 0 || joined & NODE_BIT(now.leader)))
        assess_election(l, a, now.leader);
    if (now.leader <= 0 && a->state.leader > 0) {
        a->leaderless_ns = sim_now(l->s);
        /* One image may bring both an ISR of the leader alone, and the loss of that leader. */
        if (l->rules.min_isr == 1 && a->partition->witnesses == NODE_BIT(a->state.leader))
            a->synced_isr = a->partition->witnesses;
    }
    if (now.leader > 0 && __builtin_popcount(now.isr) >= l->rules.min_isr) {
        a->replicas[now.leader].led_isr = a->last_isr = now.isr;
        a->replicas[now.leader].is_overruled = false;
        a->unclean_leader = 0;
    }
    a->state = now;
    for (int node = 1; node <= l->view->n; node++) { /* what lay behind its tears counts from now on */
        a->replicas[node].has_changed |= (joined & NODE_BIT(node)) != 0;
        if (a->replicas[node].torn_life == l->view->nodes[node]->lives)
            healed &=
                ~(l->bad & NODE_BIT(node)); /* without a restart, the node may not have noticed the damage */
    }
    for (int i = 0; i < a->entries.n; i++) {
        struct entry *e = a->entries.v[i];

        e->torn &= ~healed;
        add_keepers(l, a, e, joined);
        if (e->keepers && is_destroyed_in_new_isr(l, e, now))
            grant_exception(l, a, e, DESTROYED);
        e->keepers &= ~removed;
    }
    end_exceptions(l, a);
}

static bool depends_on_bad_disk(const struct ledger *l, uint32_t isr)
{
    return __builtin_popcount(isr) == 1 && isr & bad_disks_nodes(l->disks);
}

static void note_nodes_down(struct ledger *l)
{
    for (int node = 1; node <= l->view->n; node++) {
        bool runs = l->view->nodes[node]->ready && sim_up(l->s, node);

        for (struct account *a = l->accounts; !runs && l->running & NODE_BIT(node) && a < l->accounts_end;
             a++)
            review_replica(l, a, node);
        l->running = runs ? l->running | NODE_BIT(node) : l->running & ~NODE_BIT(node);
    }
}

static void look_at_nodes(struct ledger *l)
{
    uint32_t repaired = l->bad & ~bad_disks_nodes(l->disks);

    l->bad = bad_disks_nodes(l->disks);
    ledger_see_absences(l);
    for (int node = 1; node <= l->view->n; node++)
        if (is_intact(l, node))
            l->disks_when_whole[node] = l->view->nodes[node]->disks;
    if (repaired)
        tell(l, NULL, "all replicas are whole");
    for (struct account *a = l->accounts; a < l->accounts_end; a++) {
        for (int i = 0; repaired && i < a->entries.n; i++)
            a->entries.v[i]->torn = 0;
        if (repaired) {
            review_account(l, a);
            end_exceptions(l, a);
        }
        if (depends_on_bad_disk(l, a->last_isr))
            a->has_loss = a->has_unseen_loss = true;
        for (int node = 1; node <= l->view->n; node++)
            if (a->replicas[node].removal)
                review_replica(l, a, node);
    }
}

static void after_event(struct sim_watcher *w)
{
    struct ledger *l = container_of(w, struct ledger, watcher);

    if (sim_now(l->s) < l->next_look && l->view->offset == l->metadata_offset &&
        !(l->bad & ~bad_disks_nodes(l->disks)))
        return;
    l->next_look = sim_now(l->s) + LOOK_NS;
    l->metadata_offset = l->view->offset;
    note_nodes_down(l);
    look_at_nodes(l);
    for (struct account *a = l->accounts; a < l->accounts_end; a++) {
        if (memcmp(&a->state, &a->partition->state, sizeof(a->state)) != 0)
            change_state(l, a, a->partition->state);
        if (a->partition->is_leader_witness)
            a->synced_isr = a->last_isr;
    }
}

/* ---- clients and the operator ---- */

/* Exception 3, for a leader that is cut off. It can't know of the election, and goes on with its own ISR. */
static void assess_overruled_record(struct ledger *l, struct account *a, struct entry *e)
{
    review_account(l, a);
    if (e->holders & a->state.isr & ~e->acknowledged_by)
        return;
    e->keepers |= e->holders & e->acknowledged_by;
    grant_exception(l, a, e, UNCLEAN_ELECTION);
}

void ledger_note_acknowledged(struct ledger *l, int partition, int leader, const struct record *r,
                              const enum commit *commit)
{
    struct account *a = &l->accounts[partition];
    uint32_t isr = a->replicas[leader].led_isr, bad = bad_disks_nodes(l->disks);
    struct entry *e = ledger_find_record(a, r);

    for (int node = 1; node <= l->view->n && !e; node++) {
        review_replica(l, a, node);
        e = ledger_find_record(a, r);
    }
    if (!e && commit && has_coordinator_loss(l))
        return; /* a coordinator that has lost its state gives out an epoch again, so a batch can look like a retry */
    if (!e && isr & ~bad)
        convict(l, arena_printf(&l->scratch, "%s: node %d has acknowledged a record at %lld that no disk has",
                                name_of(a), leader, (long long)r->offset));
    tally_add(TALLY_outages_records_acknowledged, 1);
    if (!e) {
        a->has_loss = a->has_unseen_loss = true;
        return;
    }
    e->acknowledged_by = isr;
    e->acknowledged_ns = sim_now(l->s);
    e->commit = commit;
    e->keepers &= isr | a->state.isr;
    e->was_hit |= (isr & bad) != 0;
    e->is_loss |= e->exception != NO_EXCEPTION;
    a->has_loss |= e->is_loss;
    if (e->was_hit && !e->keepers)
        review_account(l, a);
    if ((e->was_hit && !e->keepers) || (isr == NODE_BIT(leader) && isr & bad))
        grant_exception(l, a, e, DESTROYED);
    if (a->replicas[leader].is_overruled)
        assess_overruled_record(l, a, e);
}

void ledger_note_deletion(struct ledger *l, int partition, int64_t below)
{
    struct account *a = &l->accounts[partition];

    tell(l, a, "a user deletes the records below %lld", (long long)below);
    a->partition->name.deleted_below = max(a->partition->name.deleted_below, below);
}

void ledger_note_forced_election(struct ledger *l, int partition, int change)
{
    l->accounts[partition].forced_elections += change;
}

/* True if every replica has the record in one segment with a misdirected batch, or has lost it, and two have such a segment. */
static bool needs_backup(const struct ledger *l, const struct entry *e)
{
    const uint32_t unproven = e->beside_misdirected & bad_disks_nodes(l->disks);

    return !e->forged_on && __builtin_popcount(unproven) > 1 && !(e->keepers & ~unproven);
}

static void check_nothing_deleted(struct ledger *l, struct account *a)
{
    review_account(l, a);
    for (int i = 0; i < a->entries.n; i++) {
        const struct entry *e = a->entries.v[i];

        if (!e->holders && is_demanded(l, a, e))
            convict(l, describe(l, a, e, a->state.leader, "waits for a backup, but no replica has kept"));
    }
}

bool ledger_awaits_backup(struct ledger *l)
{
    for (struct account *a = l->accounts; l->awaits_backup && a < l->accounts_end; a++)
        check_nothing_deleted(l, a);
    return l->awaits_backup;
}

/* Exception 4, for a leader that has kept such records as damage. The range may also have others that no checksum can confirm. */
bool ledger_give_up(struct ledger *l, int partition, int64_t first, int64_t last)
{
    struct account *a = &l->accounts[partition];
    const uint32_t bad = bad_disks_nodes(l->disks);
    bool is_explained;

    review_account(l, a);
    is_explained = !l->rules.durable && ledger_has_unseen_offset(l, a, first, last);
    for (int i = 0; i < a->entries.n; i++) {
        const struct entry *e = a->entries.v[i];

        if (e->offset < first || e->offset > last)
            continue;
        is_explained |= e->keepers && ledger_is_beyond_proof(a, e, bad);
        if (needs_backup(l, e)) {
            l->awaits_backup = true;
            return false;
        }
    }
    if (!is_explained && !has_loss_within(a, first, last))
        return false;
    tell(l, a, "the operator gives up offsets %lld to %lld", (long long)first, (long long)last);
    tally_add(TALLY_outages_records_given_up, 1);
    for (int i = 0; i < a->entries.n; i++) {
        struct entry *e = a->entries.v[i];

        if (e->offset >= first && e->offset <= last && e->was_hit && !(e->keepers & ~bad) &&
            (!ledger_can_confirm(a, e) || ledger_is_beyond_proof(a, e, bad)))
            grant_exception(l, a, e, DESTROYED);
    }
    return true;
}

/* ---- consumers ---- */

/* Checks the batch, and the gap from `next` to it. */
static void check_batch(struct ledger *l, struct account *a, const struct fetched *f,
                        const struct batch_view *v, int64_t next)
{
    if (!batch_crc_ok(v) || ledger_is_smuggled(v))
        convict(l, arena_printf(&l->scratch, "%s: node %d is intact, and serves %s at %lld", name_of(a),
                                f->node, batch_crc_ok(v) ? "a batch from inside a value" : "a damaged batch",
                                (long long)v->base_offset));
    tally_add(TALLY_outages_records_read, (uint64_t)v->count);
    l->pass++;
    ledger_see_batch(l, a, v, 0);
    for (int i = 0; i < a->entries.n; i++) {
        const struct entry *e = a->entries.v[i];

        if (e->offset < next || e->offset > v->last_offset)
            continue;
        /* After a loss, a replaced leader may have other records at these offsets. */
        if (e->seen != l->pass && (!a->has_loss || e->epoch <= v->leader_epoch) && is_demanded(l, a, e))
            convict(l, describe(l, a, e, f->node, "moves a consumer past"));
        if (e->seen != l->pass || !e->commit || !f->read_committed)
            continue;
        tally_add(TALLY_outages_transactions_checked, !is_outcome_in_doubt(l, a, e));
        if (ledger_is_listed_as_aborted(f->data, v) ? !may_be_aborted(l, a, e) : !may_be_committed(l, a, e))
            convict(l, describe(l, a, e, f->node, "reverses the transaction of"));
    }
}

int64_t ledger_check_fetched(struct ledger *l, int partition, const struct fetched *f)
{
    bool is_trusted = !bad_disks_was_bad(l->disks, f->node, f->asked_ns);
    struct slice rest = f->data->records;
    int64_t next = f->offset;
    struct batch_view v;

    while (batch_next(&rest, &v) == E_OK && (is_trusted || batch_crc_ok(&v))) {
        if (is_trusted)
            check_batch(l, &l->accounts[partition], f, &v, next);
        next = max(next, v.last_offset + 1);
    }
    return next;
}

/* ---- verdicts ---- */

bool ledger_has_lost_transaction(const struct ledger *l, int partition)
{
    const struct account *a = &l->accounts[partition];

    for (int i = 0; i < a->entries.n; i++)
        if (a->entries.v[i]->is_marker && a->entries.v[i]->is_loss)
            return true;
    return a->has_unseen_loss || has_coordinator_loss(l);
}

bool ledger_awaits_lost_disk(const struct ledger *l, int partition)
{
    const struct account *a = &l->accounts[partition];
    const int node = a->unclean_leader
                         ?: depends_on_bad_disk(l, a->synced_isr) ? __builtin_ctz(a->synced_isr)
                                                                  : 0;

    return node > 0 && l->view->nodes[node]->disks > l->disks_when_whole[node];
}

void ledger_check_range(struct ledger *l, int partition, int64_t start, int64_t end)
{
    struct account *a = &l->accounts[partition];

    for (int i = 0; i < a->entries.n; i++) {
        const struct entry *e = a->entries.v[i];

        if ((e->offset < start || e->offset >= end) && is_demanded(l, a, e))
            convict(l, describe(l, a, e, a->state.leader,
                                e->offset < start ? "begins its log after" : "ends its log before"));
    }
}

const char *ledger_find_missing(struct ledger *l)
{
    for (struct account *a = l->accounts; a < l->accounts_end; a++) {
        for (int node = 1; node <= l->view->n; node++) {
            if (!(a->state.replicas & NODE_BIT(node)))
                continue;
            review_replica(l, a, node);
            ledger_see_replica(l, a, node, false);
            for (int i = 0; i < a->entries.n; i++)
                if (a->entries.v[i]->seen != l->pass && is_demanded(l, a, a->entries.v[i]))
                    return describe(l, a, a->entries.v[i], node, "lacks");
        }
    }
    return NULL;
}

/* True if an intact replica may have had to drop records of which it can't know that they weren't acknowledged. */
static bool has_cause_for_alarm(const struct ledger *l)
{
    bool has = false;

    for (const struct account *a = l->accounts; a < l->accounts_end; a++) {
        has |= a->has_loss || a->had_risky_election;
        for (int i = 0; i < a->entries.n; i++)
            has |= a->entries.v[i]->forged_on != 0;
    }
    return has;
}

void ledger_check_reports(struct ledger *l, int node, enum alarm shown)
{
    if (shown == ALARM_CRITICAL && !bad_disks_was_bad(l->disks, node, 0) && !has_cause_for_alarm(l))
        convict(l, arena_printf(&l->scratch, "the status of node %d is critical without a cause", node));
    for (struct account *a = l->accounts; a < l->accounts_end; a++) {
        const struct replica *r = &a->replicas[node];

        if (r->alarm && !r->has_logged_set_aside)
            convict(l, arena_printf(&l->scratch, "%s: node %d has set records aside, and hasn't logged that",
                                    name_of(a), node));
        if (shown < r->alarm && !bad_disks_was_bad(l->disks, node, r->set_aside_ns))
            convict(l, arena_printf(&l->scratch,
                                    "%s: node %d has set acknowledged records aside, and its status %s",
                                    name_of(a), node, shown ? "isn't critical" : "doesn't say so"));
    }
}

/* ---- the ledger ---- */

struct ledger *ledger_new(struct bad_disks *disks, struct ledger_rules rules)
{
    struct heap *heap = heap_new(true);
    struct ledger *l = heap_alloc(heap, sizeof(*l));

    l->watcher = (struct sim_watcher){.after_event = after_event,
                                      .before_change = before_change,
                                      .before_fault = before_fault,
                                      .after_fault = after_fault,
                                      .log_line = on_log_line};
    l->heap = heap;
    l->disks = disks;
    l->view = bad_disks_view(disks);
    l->s = l->view->s;
    l->rules = rules;
    l->accounts_end = l->accounts + l->view->n_partitions;
    arena_init(&l->arena, heap, SIZE_MAX);
    arena_init(&l->scratch, heap, SIZE_MAX);
    for (int i = 0; i < l->view->n_partitions; i++) {
        l->accounts[i].partition = &l->view->partitions[i];
        if (strcmp(l->view->partitions[i].name.topic, "__transaction_state") == 0)
            l->coordinator = &l->accounts[i];
    }
    tell(l, NULL, "%d nodes, min.insync.replicas=%d%s%s", l->view->n, rules.min_isr,
         rules.durable ? ", log.durable" : "", rules.allows_unclean ? ", unclean elections are allowed" : "");
    sim_watch(l->s, &l->watcher);
    return l;
}

void ledger_drop(struct ledger *l)
{
    list_remove(&l->watcher.link);
    heap_drop(l->heap);
}
