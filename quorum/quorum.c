/* Implements quorum.h by connecting the modules. It gives events to the core and carries out the effects;
 * after each event, deliver_and_advance() lets the other modules react. It also opens and closes the files:
 *
 *     OPENING ── on_storage_opened() ──► RUNNING ── halt_quorum() ──► CLOSED ── continue_closing() ──► gone
 *        ▲                                             │
 *        └─────────── after reopen_storage() ──────────┘
 *
 * If the files are Kafka's, the phase is TAKING_OVER instead of RUNNING. Only takeover.c works then, and the
 * files are reopened at the end of the takeover.
 *
 *  1. No entry is delivered before it has certainly committed.
 *  2. The broker is notified that this node leads only after the barrier of its epoch has been delivered.
 *     When this node stops leading, that is reported before anything else. */
#include "base/call.h"
#include "quorum/initial_voters.h"
#include "quorum/membership.h"
#include "quorum/observer.h"
#include "quorum/stamp.h"
#include "quorum/takeover.h"
#include <stdio.h>

enum {
    DRAFT_STEP_BYTES = 1 << 16, /* the most that one callback replays before the broker has its first image */
    HANG_ELECTIONS = 5 /* the disk counts as hung after this many election timeouts without a response */
};

struct quorum {
    struct quorum_env env;
    struct core core;
    struct storage storage;
    struct delivery delivery;
    struct peers peers;
    struct messages messages;
    struct membership membership;
    struct initial_voters initial_voters;
    struct snapshots snapshots;
    struct observer observer;
    struct takeover takeover;

    enum { OPENING, TAKING_OVER, RUNNING, CLOSED } phase;
    struct quorum_view view;    /* only leader, epoch and failed are kept here; quorum_view() adds the rest */
    uint64_t committed_at_open; /* the last entry that had certainly committed when the files were opened */
    /* The index of the configuration that the broker has. UINT64_MAX forces the next report. */
    uint64_t voters_reported;
    enum err effect_err;     /* an effect could not be carried out: no more messages are sent */
    const char *effect_what; /* the operation that has failed with effect_err */
    int64_t storing_ns;      /* how long the control loop has waited for votes to be stored, in total */
    int64_t ignores_pre_votes_until_ns; /* see store_vote() */
    struct timer core_timer;            /* fires at core_deadline() */
    struct timer ticker;                /* fires once in each heartbeat interval */
    struct timer commit_timer;          /* sends the commit index to the voters that wait for it */
    struct msg deferred;                /* runs do_deferred_work() */
    struct msg storage_stopped;         /* runs free_quorum() */
    bool is_deferred_posted;
    bool delivery_paused;   /* do_deferred_work() continues the delivery */
    bool confirm_requested; /* do_deferred_work() asks the voters whether this node still leads */
    int posted;             /* requests of the broker that were posted to this loop and haven't run yet */
    bool reopens;           /* reopen the files with `changes` as soon as all writes have ended */
    struct storage_changes changes;
    struct msg *stopped; /* quorum_stop() was called */
    bool storage_stopping;
};

static void continue_closing(struct quorum *q);
static void free_quorum(struct msg *msg);
static void on_entries_stored(struct storage_write *w);
static void deliver_and_advance(struct quorum *q);
static void do_deferred_work(struct msg *msg);
static void begin_voter_change(struct msg *msg);
static void on_storage_opened(struct storage *s);
static void on_takeover_ended(struct takeover *t, enum err err, const char *what);
static void begin_running(struct quorum *q, struct opened *o);

/* Has do_deferred_work() run in the loop's next turn. Several calls before then share one run. */
static void schedule_deferred_work(struct quorum *q)
{
    if (!q->is_deferred_posted)
        loop_post(q->env.control, &q->deferred, do_deferred_work);
    q->is_deferred_posted = true;
}

/* Returns the error for a request of the broker that this node can't carry out. */
static enum err refusal_error(const struct quorum *q)
{
    return q->view.failed ? q->view.failed : E_NOT_CONTROLLER;
}

/* ---- stopping, failing and reopening ---- */

/* Makes this node stop voting, leading and fetching, at once. Writes that are under way still end, and
 * continue_closing() waits for them. */
static void halt_quorum(struct quorum *q)
{
    timer_stop(&q->core_timer);
    timer_stop(&q->ticker);
    timer_stop(&q->commit_timer);
    q->phase = CLOSED;
    q->view.leader = -1;
    takeover_stop(&q->takeover);
    observer_stop(&q->observer);
    snapshots_cancel_fetch(&q->snapshots);
    delivery_stop_leading(&q->delivery);
    membership_end_change(&q->membership, refusal_error(q));
}

void quorum_end_waits(struct quorum *q)
{
    ASSERT(!q->stopped);
    storage_end_waits(&q->storage);
    schedule_deferred_work(q);
}

void quorum_stop(struct quorum *q, struct msg *stopped)
{
    ASSERT(!q->stopped && stopped);
    q->stopped = stopped;
    observer_stop(&q->observer);
    snapshots_cancel_fetch(&q->snapshots);
    storage_end_waits(&q->storage);
    schedule_deferred_work(q);
}

/* Stops the quorum for good, and tells the broker why. Only the first error counts. */
static void on_storage_failed(struct storage *s, enum err err, const char *what)
{
    struct quorum *q = container_of(s, struct quorum, storage);

    if (q->view.failed)
        return;
    q->view.failed = err;
    halt_quorum(q);
    q->env.ops.failed(q->env.ops.arg, err, what);
    continue_closing(q);
}

static void fail_quorum(struct quorum *q, enum err err, const char *what)
{
    char text[600];

    snprintf(text, sizeof(text), "%s: %s", q->env.settings.dir, what);
    on_storage_failed(&q->storage, err, text);
}

/* Closes the files and opens them again, as at a start: this node is to be a voter or an observer from now
 * on, or the leader's snapshot replaces the log. */
static void reopen_storage(struct quorum *q, struct storage_changes changes)
{
    halt_quorum(q);
    q->reopens = true;
    q->changes = changes;
    q->changes.delivered = q->delivery.reached.offset;
    continue_closing(q);
}

/* Returns true if a stop needn't wait any longer before it halts the quorum. The only voter first commits its
 * submitted entries, because it needs no other node for that. */
static bool may_halt_for_stop(const struct quorum *q)
{
    if (q->phase == RUNNING)
        return !voters_is_only_voter(&q->core.voters.now, q->core.server_id) || !q->delivery.submitted;
    return q->phase == TAKING_OVER;
}

/* Continues a stop or a reopening. Call it whenever some work has ended. The steps run in order: wait for
 * submitted entries, halt the core, write a last snapshot (only for a stop), close the files. */
static void continue_closing(struct quorum *q)
{
    if (q->stopped && may_halt_for_stop(q))
        halt_quorum(q);
    if (q->phase == CLOSED)
        delivery_end_entries(&q->delivery, refusal_error(q));
    const bool has_work_pending =
        q->storage.writes > 0 || q->is_deferred_posted || snapshots_busy(&q->snapshots);

    if (q->storage_stopping || q->phase != CLOSED || has_work_pending)
        return;
    if (q->reopens && !q->view.failed) {
        q->reopens = false;
        q->phase = OPENING;
        core_close(&q->core);
        storage_open(&q->storage, q->changes);
        return;
    }
    if (!q->stopped || q->posted != 0)
        return;
    const bool may_write_snapshot = !q->view.failed && !q->storage.found.takes_over;

    if (may_write_snapshot && snapshots_take_last(&q->snapshots))
        return; /* on_snapshot_written() continues */
    q->storage_stopping = true;
    storage_stop(&q->storage, call_begin(q->env.control, &q->storage_stopped, free_quorum));
}

/* Frees the quorum. All callbacks and writes have ended. */
static void free_quorum(struct msg *msg)
{
    struct quorum *q = container_of(msg, struct quorum, storage_stopped);

    ASSERT(!snapshots_busy(&q->snapshots) && !q->delivery.submitted && q->storage.writes == 0);
    delivery_drop(&q->delivery);
    core_close(&q->core);
    entries_drop(&q->core.log);
    loop_return(q->stopped);
    heap_free(q->env.heap, (char *)q->env.settings.dir);
    heap_free(q->env.heap, q);
}

/* ---- events and their effects ---- */

/* Returns the time for the core, whose clock stands still while this node stores a vote. The node can't
 * receive anything meanwhile, so that time says nothing about the other voters, and must not count towards a
 * timeout. */
static struct core_now read_core_clock(const struct quorum *q)
{
    return (struct core_now){(io_clock(q->env.io) - q->storing_ns) / NS_PER_MS, io_wall_ms(q->env.io)};
}

/* Blocks until the epoch and the vote are on disk. If that takes long, the voters with fast disks time out
 * meanwhile, and ask for pre-votes. If this node granted those pre-votes, the voters would all stand at once,
 * and depose the winner. So this node ignores pre-votes for a moment afterwards. */
static void store_vote(struct quorum *q, bool has_changed)
{
    const int64_t began = io_clock(q->env.io);

    if (has_changed) {
        q->effect_err = storage_write_vote(&q->storage, core_epoch(&q->core), core_voted(&q->core));
        q->effect_what = "writing weir-quorum-state";
    }
    if (!q->effect_err && core_vote_affects_others(&q->core)) {
        q->effect_err = storage_close_epoch_to_kafka(&q->storage);
        q->effect_what = "writing " KAFKA_STATE_FILE;
    }
    const int64_t ended = io_clock(q->env.io);
    const int64_t took_ns = ended - began;
    const int64_t most_ns = q->env.settings.election_ms * NS_PER_MS / 2;

    q->storing_ns += took_ns;
    if (has_changed)
        q->ignores_pre_votes_until_ns = ended + min(took_ns, most_ns);
}

/* Carries out the effects of one step of the core. The vote is stored first, because no other node may hear
 * of a vote that a crash could undo. */
static void apply_effects(struct quorum *q, const struct core_effects *fx)
{
    const struct entries *log = &q->core.log;

    if (fx->failed && !q->effect_err) {
        q->effect_err = E_CORRUPT_MESSAGE;
        q->effect_what = "following the leader's log";
    }
    if (!q->effect_err)
        store_vote(q, fx->vote);
    if (q->effect_err) /* deliver_and_advance() stops the quorum */
        return;
    /* A new leader sends a heartbeat at once, because followers respond to its first entry only after they
     * have stored that entry. The heartbeat refers to the entry before the barrier, which the followers can
     * have. */
    const bool is_newly_elected = peers_update(&q->peers);

    if (is_newly_elected) {
        const uint64_t last = core_last_index(&q->core);

        messages_send_heartbeats(&q->messages, core_barrier(&q->core) > 0 ? last - 1 : last);
    }
    if (fx->n > 0) {
        if (fx->cut)
            TRACE(q->env.io, quorum_truncated, (long long)entries_offset(log, fx->first));
        storage_write(&q->storage, log, fx->first, on_entries_stored);
        /* A control batch takes offsets that the broker would otherwise give to its next records. */
        if (entries_at(log, fx->first)->kind != ENTRY_DATA && q->delivery.leads && core_leads(&q->core))
            q->env.ops.skipped(q->env.ops.arg, entries_end(log));
    }
    for (unsigned i = 0; i < fx->n_messages; i++)
        messages_send(&q->messages, &fx->messages[i]);
}

/* Lets the core handle an event, carries out the effects, and sets the core's timer. With `e` NULL, the core
 * only does what is due without an event. Unlike handle_core_event(), this delivers nothing to the broker. */
static void feed_event_to_core(struct quorum *q, const struct core_event *e)
{
    const int64_t now = loop_now(q->env.control);
    struct core_effects fx;

    ASSERT(q->phase == RUNNING);
    core_set_event(&q->core, e, read_core_clock(q));
    while (core_step(&q->core, &fx))
        apply_effects(q, &fx);
    const int64_t due = core_deadline(&q->core) * NS_PER_MS + q->storing_ns; /* on the loop's clock */

    timer_set(q->env.control, &q->core_timer, due > now ? due : now + NS_PER_MS);
}

static void handle_core_event(struct quorum *q, const struct core_event *e)
{
    feed_event_to_core(q, e);
    deliver_and_advance(q);
}

/* Tells the broker who leads. `self` is true if this node leads. `caught_up` is true if this node has
 * everything that the leader had committed, so that the broker may get its first image. */
static void report_leader(struct quorum *q, int32_t leader, int32_t epoch, bool self, bool caught_up)
{
    const bool has_ever_caught_up = caught_up || q->delivery.loaded;

    q->view.leader = has_ever_caught_up ? leader : -1; /* rule 4 of observer.h */
    q->view.epoch = epoch;
    if (caught_up)
        delivery_caught_up(&q->delivery, leader);
    delivery_report_leader(&q->delivery, leader, epoch, self ? entries_end(&q->core.log) : -1);
}

/* Carries out what membership.c has decided, if anything. */
static void handle_decision(struct quorum *q, const struct core_event *e)
{
    if (!e)
        return;
    /* The core takes no entries during a transfer, so the broker stops leading now, and its submitted entries
     * fail. */
    if (e->type == CORE_TRANSFER)
        report_leader(q, -1, core_epoch(&q->core), false, false);
    handle_core_event(q, e);
}

/* Stands for election at once if the leader's process has ended, which saves the election timeout. */
static void replace_dead_leader(struct quorum *q)
{
    if (q->phase != RUNNING || !peers_should_replace_leader(&q->peers))
        return;
    TRACE(q->env.io, quorum_leader_dead, peers_leader(&q->peers));
    handle_core_event(q, &(struct core_event){.type = CORE_STAND});
}

static void on_entries_stored(struct storage_write *w)
{
    struct quorum *q = container_of(w->storage, struct quorum, storage);

    if (!w->err && q->phase == RUNNING) { /* after an error, on_storage_failed() follows */
        if (!q->core.observes)
            feed_event_to_core(q, &(struct core_event){.type = CORE_STORED, .write = w->id});
        deliver_and_advance(q);
        replace_dead_leader(q); /* which may have waited for this write */
    }
    continue_closing(q);
}

/* ---- after each event ---- */

static void report_voters(struct quorum *q)
{
    bool changed = q->voters_reported != q->core.voters.index;

    q->voters_reported = q->core.voters.index;
    if (changed)
        announce_voters(&q->env.ops, &q->core.voters.now);
}

/* Returns the last entry that may be delivered. Everything that an observer has stored is committed. */
static uint64_t last_deliverable_index(const struct quorum *q)
{
    if (!q->core.observes)
        return core_committed(&q->core);
    return q->storage.writes > 0 ? q->delivery.index : core_last_index(&q->core);
}

/* Adopts the voters from an entry that this observer delivers, if the entry lists voters. Only a node that
 * can never vote adopts a list that Kafka has written. */
static void observe_voters(struct quorum *q, const struct entry *e, uint64_t index)
{
    struct voters voters;

    if (e->kind == ENTRY_VOTERS)
        voters = entry_voters(e, q->env.heap);
    else if (!q->env.settings.observes || !entry_kafka_voters(e, q->env.heap, &voters))
        return;
    voters_log_restart(&q->core.voters, &voters, index);
    peers_update(&q->peers);
    report_voters(q);
}

/* Delivers committed entries in steps, so that no callback takes long. Many entries may have committed at
 * once: the whole log after a start, or 1 MB from a leader. */
static void deliver_committed_entries(struct quorum *q)
{
    const size_t step_bytes = q->delivery.loaded ? QUORUM_STEP_BYTES : DRAFT_STEP_BYTES;
    size_t replayed = 0;

    ASSERT(q->delivery.index <= last_deliverable_index(q) || q->delivery.index <= q->committed_at_open);
    while (!q->delivery_paused && q->phase == RUNNING && q->delivery.index < last_deliverable_index(q)) {
        const uint64_t index = q->delivery.index + 1;
        const struct entry *e = entries_at(&q->core.log, index);
        char why[REFUSAL_TEXT_MAX];

        if (replayed >= step_bytes) {
            q->delivery_paused = true;
            schedule_deferred_work(q);
            return;
        }
        if (q->core.observes && index > q->core.voters.index)
            observe_voters(q, e, index);
        const enum err err = delivery_deliver_entry(&q->delivery, e, &replayed, why);

        if (err)
            fail_quorum(q, err, why);
    }
}

/* Does what is due on an observer after a delivery: it becomes a voter if the log now names it, and otherwise
 * fetches more. */
static void advance_observer(struct quorum *q)
{
    if (opening_names_this_node(&q->env.settings, &q->storage.state, &q->core.voters)) {
        TRACE(q->env.io, quorum_became_voter);
        reopen_storage(q, (struct storage_changes){0});
        return;
    }
    /* An observer sends no entries from memory to other nodes, so it keeps none after their delivery. */
    entries_forget(&q->core.log, q->delivery.index);
    report_leader(q, q->observer.leader, q->observer.epoch, false, observer_caught_up(&q->observer));
    if (q->stopped)
        return;
    snapshots_take_if_due(&q->snapshots, false);
    observer_fetch(&q->observer);
}

/* Returns true if this node is about to stop, and so loses its connections to the other voters. Such a node
 * no longer counts as the leader, because its entries would wait until it steps down. */
static bool is_disconnecting(const struct quorum *q)
{
    return q->storage.waits_ended && !voters_is_only_voter(&q->core.voters.now, q->core.server_id);
}

/* Returns true if the broker may act as the active controller. For that, this leader must have delivered its
 * barrier, and with it all entries of earlier leaders (rule 2). */
static bool may_broker_lead(const struct quorum *q)
{
    const uint64_t barrier = core_barrier(&q->core);
    const bool has_delivered_barrier = barrier > 0 && q->delivery.index >= barrier;

    return has_delivered_barrier && !q->membership.transfers && !is_disconnecting(q);
}

/* Returns true if this follower has delivered all that the leader of `epoch` had committed at the first
 * contact, and that leader's barrier. A new leader may not know of some commits that this node knew when it
 * opened its files, so those entries must be delivered too. */
static bool has_follower_caught_up(const struct quorum *q, int32_t epoch)
{
    const uint64_t delivered = q->delivery.index;
    const bool has_own_commits = delivered >= q->committed_at_open || delivered == core_last_index(&q->core);
    const bool has_leaders_barrier = q->delivery.barrier_epoch == epoch;

    return delivered >= q->peers.leader.first_commit && has_own_commits && has_leaders_barrier;
}

/* Does what is due on a voter after an event: reports the leader and the voters, takes a snapshot, and
 * continues a change of the voters. */
static void advance_voter(struct quorum *q)
{
    const bool leads = may_broker_lead(q);
    const int32_t leader = leads ? q->env.settings.node_id : peers_leader(&q->peers);
    const int32_t epoch = core_epoch(&q->core);
    const bool follows_up_to_date = leader >= 0 && has_follower_caught_up(q, epoch);

    report_leader(q, leader, epoch, leads, leads || follows_up_to_date);
    /* The library sends a new commit index with the next append or heartbeat. Without appends that takes
     * long, while brokers wait for it. So when everything has committed for a moment, each voter gets an
     * extra heartbeat as soon as that voter has stored the whole log. */
    if (!peers_any_awaits_commit(&q->peers))
        timer_stop(&q->commit_timer);
    else if (list_empty(&q->commit_timer.link))
        timer_set(q->env.control, &q->commit_timer, loop_now(q->env.control) + NS_PER_MS);
    if (!q->stopped)
        snapshots_take_if_due(&q->snapshots, false);
    report_voters(q);
    handle_decision(q, membership_continue(&q->membership));
}

/* Delivers what has committed, and lets the other modules react. Each call of the broker's callbacks may halt
 * the quorum, so the phase is checked again after those calls. */
static void deliver_and_advance(struct quorum *q)
{
    if (q->phase == RUNNING && q->effect_err)
        fail_quorum(q, q->effect_err, q->effect_what);
    if (q->phase != RUNNING)
        return;
    if (q->delivery.leads && !core_leads(&q->core)) /* rule 2 */
        report_leader(q, -1, core_epoch(&q->core), false, false);
    deliver_committed_entries(q);
    if (q->phase != RUNNING)
        return;
    if (!q->core.observes)
        advance_voter(q);
    else if (!q->delivery_paused)
        advance_observer(q);
}

/* Does the work that was put off to a later turn of the loop: asks the voters for all requests of
 * quorum_confirm() at once, continues a long delivery, and goes on with a stop. */
static void do_deferred_work(struct msg *msg)
{
    struct quorum *q = container_of(msg, struct quorum, deferred);
    const bool was_confirm_requested = q->confirm_requested;
    const bool was_delivery_paused = q->delivery_paused;

    q->is_deferred_posted = q->confirm_requested = q->delivery_paused = false;
    if (!q->delivery.leads || q->storage.waits_ended) { /* a node that stops is about to be disconnected */
        delivery_end_confirms(&q->delivery, INT64_MAX, E_NOT_CONTROLLER);
    } else if (was_confirm_requested) {
        peers_begin_inquiry(&q->peers);
        messages_send_heartbeats(&q->messages, core_last_index(&q->core));
        /* A single voter is its own majority, and gets no response. */
        delivery_end_confirms(&q->delivery, peers_confirmed_inquiry(&q->peers), E_OK);
    }
    const bool must_stop_leading = q->delivery.leads && is_disconnecting(q);

    if (was_delivery_paused || must_stop_leading)
        deliver_and_advance(q);
    continue_closing(q);
}

/* ---- timers ---- */

static void on_raft_timeout(struct timer *timer)
{
    handle_core_event(container_of(timer, struct quorum, core_timer),
                      &(struct core_event){.type = CORE_TIMEOUT});
}

static void send_commit_heartbeats(struct timer *timer)
{
    messages_send_commit(&container_of(timer, struct quorum, commit_timer)->messages);
}

/* Returns true if this node takes part in the first start of fixed voters (initial_voters.h). The first batch
 * doesn't count as a log, because every fixed voter writes that batch by itself. */
static bool is_fixed_voter_without_log(const struct quorum *q)
{
    const bool began_with_empty_disk = q->core.observes ? q->storage.found.empty : q->storage.state.founder;

    return began_with_empty_disk && core_last_index(&q->core) <= 1;
}

/* Looks for what no event reports: a disk that hangs or is full, a removal of this server, and changed
 * addresses of voters. */
static void do_periodic_voter_checks(struct quorum *q)
{
    const bool disk_hangs =
        storage_hangs(&q->storage, HANG_ELECTIONS * NS_PER_MS * q->env.settings.election_ms);
    const bool disk_fails = disk_hangs || q->storage.space.is_full;

    peers_tick(&q->peers);
    core_limit_catch_up(&q->core, membership_is_new_voter_running(&q->membership));
    /* The library requests no votes if this server isn't in the newest configuration, so this server would
     * never learn of its removal. */
    if (voters_index_by_server(&q->core.voters.now, q->core.server_id) < 0 &&
        peers_is_long_leaderless(&q->peers))
        messages_ask_if_removed(&q->messages);
    if (disk_fails || q->storage.space.on_reserve)
        handle_decision(q, membership_hand_over(&q->membership, disk_fails));
    else
        handle_decision(q, membership_record_endpoints(&q->membership));
    deliver_and_advance(q);
}

/* Runs the checks of a voter. An observer needs the ticks only while it waits for the other fixed voters to
 * begin the log. */
static void on_periodic_tick(struct timer *timer)
{
    struct quorum *q = container_of(timer, struct quorum, ticker);

    if (q->core.observes && !is_fixed_voter_without_log(q))
        return;
    timer_set(q->env.control, timer, loop_now(q->env.control) + q->env.settings.heartbeat_ms * NS_PER_MS);
    if (!q->core.observes) {
        do_periodic_voter_checks(q);
    } else if (initial_voters_agree(&q->initial_voters) && !snapshots_busy(&q->snapshots) && !q->stopped) {
        TRACE(q->env.io, initial_voters_agreed, q->env.settings.n_voters);
        reopen_storage(q, (struct storage_changes){.begin_log = true});
    }
}

/* ---- messages from other nodes ---- */

/* Makes this node an observer, because the configuration at the index `removed_by` has removed it.
 *
 * The leader sends no appends to a removed voter, so this node may have reported that the quorum has no
 * leader. This function reports the last leader again. Otherwise this node's broker would send no heartbeats
 * until the files are reopened, and on a slow disk the broker would be fenced meanwhile. */
static void become_observer(struct quorum *q, int64_t removed_by)
{
    const struct delivery *d = &q->delivery;
    /* A voter never reports an older epoch than before. */
    const bool knows_leader_of_epoch = d->leader_epoch >= 0 && d->leader_epoch == d->epoch;

    TRACE(q->env.io, quorum_removed);
    if (knows_leader_of_epoch && d->last_leader != q->env.settings.node_id)
        report_leader(q, d->last_leader, d->leader_epoch, false, false);
    reopen_storage(q, (struct storage_changes){.removed_by = removed_by});
}

/* Handles a valid message from the controller `node`. The core gets the messages of the Raft algorithm,
 * except the offer of a snapshot. */
static void handle_message(struct quorum *q, int32_t node, struct received *in)
{
    const Quorum__Message *m = in->message;
    const struct core_event event = {.type = CORE_MESSAGE, .message = &in->raft, .entries = in->entries.v};
    struct storage_changes changes = {0};

    if (initial_voters_take(&q->initial_voters, node, m, is_fixed_voter_without_log(q)))
        return;
    switch (m->kind_case) {
    case QUORUM__MESSAGE__KIND_TAKEOVER_STATUS:
        if (!q->stopped && takeover_assist(&q->takeover, node, m->takeover_status, &changes.takeover))
            reopen_storage(q, changes);
        break;
    case QUORUM__MESSAGE__KIND_REMOVED:
        if (membership_accepts_removal(&q->membership, m->epoch, (uint64_t)m->removed->voters_index))
            become_observer(q, m->removed->voters_index);
        break;
    case QUORUM__MESSAGE__KIND_INSTALL_SNAPSHOT:
        if (m->epoch == core_epoch(&q->core))
            snapshots_fetch(
                &q->snapshots, node, (uint64_t)m->install_snapshot->last_index,
                (struct snapshot_id){m->install_snapshot->end_offset, m->install_snapshot->last_epoch});
        break;
    case QUORUM__MESSAGE__KIND_APPEND_RESULT:
        if (!list_empty(&q->delivery.confirms))
            delivery_end_confirms(&q->delivery, peers_confirmed_inquiry(&q->peers), E_OK);
        handle_core_event(q, &event);
        break;
    case QUORUM__MESSAGE__KIND_VOTE:
        /* See store_vote() for why pre-votes are ignored. */
        if (m->vote->pre_vote && io_clock(q->env.io) < q->ignores_pre_votes_until_ns)
            break;
        handle_core_event(q, &event);
        if (q->phase == RUNNING && peers_should_replace_candidate(&q->peers, &in->raft.request_vote)) {
            TRACE(q->env.io, candidate_lags);
            handle_core_event(q, &(struct core_event){.type = CORE_STAND});
        }
        break;
    default:
        handle_core_event(q, &event);
    }
}

bool quorum_deliver(struct quorum *q, int32_t node, struct slice bytes)
{
    struct received in;

    if (q->phase == TAKING_OVER)
        return takeover_deliver(&q->takeover, node, bytes);
    if (q->phase != RUNNING)
        return true;
    const bool valid = messages_receive(&q->messages, node, bytes, &in);

    if (in.message)
        handle_message(q, node, &in);
    received_drop(&in);
    return valid;
}

void quorum_note_directory(struct quorum *q, int32_t node, const struct uuid *id, enum directory_source from)
{
    if (peers_set_directory(&q->peers, node, id, from))
        membership_directory_reported(&q->membership, node);
}

void quorum_node_died(struct quorum *q, int32_t node)
{
    if (q->core.observes || q->phase != RUNNING || node == q->env.settings.node_id)
        return;
    peers_set_dead(&q->peers, node, true);
    replace_dead_leader(q);
}

void quorum_node_returned(struct quorum *q, int32_t node)
{
    peers_set_dead(&q->peers, node, false);
    takeover_note_connect(&q->takeover, node, E_OK);
}

void quorum_node_unreachable(struct quorum *q, int32_t node, enum err why)
{
    takeover_note_connect(&q->takeover, node, why);
}

void quorum_fetched(struct quorum *q, const struct quorum_fetched *f)
{
    const uint64_t first_new = entries_next(&q->core.log);
    enum err err;
    enum observer_step step = observer_on_fetch_response(&q->observer, f, &err);

    if (step == OBSERVER_DIVERGED)
        fail_quorum(q, E_OFFSET_OUT_OF_RANGE,
                    "following the metadata log: this node's copy diverges from the voters' log");
    else if (step == OBSERVER_UNREADABLE)
        fail_quorum(q, err, "reading a batch of the metadata log that a voter sent");
    else if (entries_at(&q->core.log, first_new)) /* stored before they are delivered: rule 2 of observer.h */
        storage_write(&q->storage, &q->core.log, first_new, on_entries_stored);
    else if (step == OBSERVER_CONTINUE)
        deliver_and_advance(q);
}

/* ---- snapshots ---- */

void quorum_snapshot(struct quorum *q)
{
    if (q->phase == RUNNING && !q->stopped)
        snapshots_take_if_due(&q->snapshots, true);
}

void quorum_require_snapshot(struct quorum *q, int64_t offset)
{
    q->snapshots.required_offset = offset;
}

static void on_snapshot_written(struct storage *s, bool good)
{
    struct quorum *q = container_of(s, struct quorum, storage);

    if (good && !q->core.observes && q->phase == RUNNING)
        feed_event_to_core(q,
                           &(struct core_event){.type = CORE_SNAPSHOT,
                                                .snapshot = &s->newest,
                                                .trailing = snapshots_count_trailing_entries(&q->snapshots)});
    snapshots_on_written(&q->snapshots, good);
    continue_closing(q);
}

void quorum_snapshot_piece(struct quorum *q, struct snapshot_id id, int64_t at, int64_t size,
                           struct slice bytes, enum err err)
{
    snapshots_on_piece(&q->snapshots, id, at, size, bytes, err);
}

static void on_snapshot_fetched(struct snapshots *s, struct snapshot_id id)
{
    struct quorum *q = container_of(s, struct quorum, snapshots);

    if (id.offset > 0)
        reopen_storage(q, (struct storage_changes){.install = id});
    /* After a failure, an observer asks again. A voter needn't ask, because the leader repeats its offer. */
    observer_fetch_later(&q->observer);
    continue_closing(q);
}

/* ---- requests of the broker ---- */

/* Puts off a request of the broker, whose `done` must not run inside the call that made the request. A stop
 * waits for the posted requests. */
static void post_to_control_loop(struct quorum *q, struct msg *msg, msg_fn run)
{
    q->posted++;
    loop_post(q->env.control, msg, run);
}

static void refuse_submitted_entry(struct msg *msg)
{
    struct quorum_entry *e = container_of(msg, struct quorum_entry, msg);
    struct quorum *q = e->owner;

    q->posted--;
    e->done(e, refusal_error(q));
    continue_closing(q);
}

void quorum_submit(struct quorum *q, struct quorum_entry *e)
{
    ASSERT(!q->stopped);
    e->owner = q;
    if (!q->delivery.leads) {
        post_to_control_loop(q, &e->msg, refuse_submitted_entry);
        return;
    }
    stamp_log_batches(e->bytes, q->env.settings.cluster_id);
    delivery_await_entry(&q->delivery, e);
    feed_event_to_core(q, &(struct core_event){.type = CORE_SUBMIT, .batch = e->bytes});
}

void quorum_confirm(struct quorum *q, struct quorum_confirm *c)
{
    c->inquiry = q->peers.inquiry + 1;
    delivery_await_confirm(&q->delivery, c);
    q->confirm_requested = true;
    schedule_deferred_work(q);
}

void quorum_change(struct quorum *q, struct quorum_change *c)
{
    ASSERT(!q->stopped);
    c->owner = q;
    c->why[0] = 0;
    post_to_control_loop(q, &c->msg, begin_voter_change);
}

static void begin_voter_change(struct msg *msg)
{
    struct quorum_change *c = container_of(msg, struct quorum_change, msg);
    struct quorum *q = c->owner;

    q->posted--;
    handle_decision(q, membership_change(&q->membership, c));
    continue_closing(q);
}

void quorum_upgrade_kraft_version(struct quorum *q)
{
    membership_raise_version(&q->membership);
}

void quorum_read(struct quorum *q, struct quorum_read *r)
{
    r->committed = q->delivery.reached.offset;
    r->leader = q->view.leader;
    r->epoch = q->view.epoch;
    storage_read(&q->storage, r);
}

struct quorum_view quorum_view(const struct quorum *q)
{
    const struct voters *v = q->phase == TAKING_OVER ? &q->takeover.election.voters : &q->core.voters.now;
    struct quorum_view view = q->view;

    view.committed = q->delivery.reached.offset;
    view.end = entries_end(&q->core.log);
    view.log_start = q->storage.log_start;
    view.snapshot = q->storage.newest.id.offset;
    view.syncs = q->storage.syncs;
    view.observes = q->core.observes || q->phase == TAKING_OVER;
    view.leader_program = q->observer.leader_program;
    view.removed = q->storage.state.removed_index > 0;
    peers_describe_voters(&q->peers, v, &view);
    return view;
}

/* ---- starting, and opening the files ---- */

struct quorum *quorum_start(struct io *io, struct loop *control, struct free_list *free_list,
                            const struct quorum_settings *settings, const struct quorum_ops *ops)
{
    struct quorum *q = heap_alloc(io_heap(io), sizeof(*q));
    const struct quorum_env *env = &q->env;

    ASSERT(free_list->heap == io_heap(io) && settings->n_voters <= QUORUM_VOTERS_MAX);
    ASSERT(settings->heartbeat_ms > 0 && settings->heartbeat_ms < settings->election_ms);
    *q = (struct quorum){
        .env = {io, io_heap(io), control, free_list, *settings, *ops},
        .storage = {.env = env,
                    .opened = on_storage_opened,
                    .failed = on_storage_failed,
                    .written = on_snapshot_written},
        .peers = {.env = env, .core = &q->core},
        .messages = {.env = env,
                     .core = &q->core,
                     .storage = &q->storage,
                     .delivery = &q->delivery,
                     .peers = &q->peers},
        .membership = {.env = env, .core = &q->core, .peers = &q->peers, .delivery = &q->delivery},
        .initial_voters = {.env = env, .messages = &q->messages},
        .snapshots = {.env = env,
                      .core = &q->core,
                      .delivery = &q->delivery,
                      .storage = &q->storage,
                      .fetched = on_snapshot_fetched},
        .observer = {.env = env, .delivery = &q->delivery, .log = &q->core.log, .snapshots = &q->snapshots},
        .takeover = {.env = env, .peers = &q->peers, .snapshots = &q->snapshots, .ended = on_takeover_ended},
        .view.leader = -1,
        .core_timer.fire = on_raft_timeout,
        .ticker.fire = on_periodic_tick,
        .commit_timer.fire = send_commit_heartbeats};
    q->env.settings.dir = heap_str(env->heap, SLICE(settings->dir));
    if (settings->n_voters == 0) {
        q->env.settings.voters[0] = settings->node_id;
        q->env.settings.n_voters = 1;
    }
    list_init(&q->commit_timer.link);
    delivery_init(&q->delivery, env);
    storage_start(&q->storage);
    return q;
}

/* Continues when the files are open, at the start or after reopen_storage(). */
static void on_storage_opened(struct storage *s)
{
    struct quorum *q = container_of(s, struct quorum, storage);
    struct opened *o = &s->found;

    if (o->takes_over) {
        q->phase = TAKING_OVER;
        q->voters_reported = UINT64_MAX; /* the takeover reports voters of its own */
        takeover_start(&q->takeover);
        continue_closing(q);
        return;
    }
    if (q->stopped) {
        entries_drop(&q->core.log);
        opened_drop(o, q->env.free_list);
        q->phase = CLOSED;
        continue_closing(q);
        return;
    }
    delivery_keep_replaced(&q->delivery, &q->core.log, o->disk.snapshot.id.offset);
    entries_drop(&q->core.log);
    begin_running(q, o);
}

static void on_takeover_ended(struct takeover *t, enum err err, const char *what)
{
    struct quorum *q = container_of(t, struct quorum, takeover);

    if (err)
        on_storage_failed(&q->storage, err, what);
    else
        reopen_storage(q, (struct storage_changes){0});
}

/* Starts the core or the observer on the log that was just opened. */
static void begin_running(struct quorum *q, struct opened *o)
{
    struct core_settings settings = {.cluster_id = q->env.settings.cluster_id,
                                     .election_ms = q->env.settings.election_ms,
                                     .heartbeat_ms = q->env.settings.heartbeat_ms};
    const int64_t now = loop_now(q->env.control);
    const bool was_observer = q->core.observes;

    core_load(&q->core, &o->disk);
    if (q->env.settings.observes && q->core.voters.now.n > 0)
        q->voters_reported = UINT64_MAX; /* Kafka's snapshots have no index that would show a change */
    q->committed_at_open = o->committed;
    delivery_resume(&q->delivery, &q->core.log, o->image, o->disk.snapshot.id.epoch);
    peers_update(&q->peers);
    report_voters(q);
    q->phase = RUNNING;
    if (q->core.observes) {
        observer_start(&q->observer, was_observer);
        deliver_and_advance(q);
        if (q->phase == RUNNING && is_fixed_voter_without_log(q))
            timer_set(q->env.control, &q->ticker, now);
        return;
    }
    io_random(q->env.io, &settings.seed, sizeof(settings.seed));
    core_start(&q->core, &settings, &o->disk, read_core_clock(q));
    timer_set(q->env.control, &q->ticker, now + settings.heartbeat_ms * NS_PER_MS);
    handle_core_event(q, NULL);
}
