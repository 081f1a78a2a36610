/* Implements quorum.h by connecting the modules. It gives events to the core and carries out the effects;
 * after each event, deliver_and_advance() lets the other modules react. It also opens and closes the files:
 *
 *     OPENING ── on_storage_opened() ──► RUNNING ── halt_quorum() ──► CLOSED ── continue_closing() ──► gone
 *        ▲                                             │
 *        └────────────── after reopen_storage() ───────────────┘
 *
 * If the files are Kafka's, the phase is TAKING_OVER instead of RUNNING. Only takeover.c works then, and at
 * its end they are reopened.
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
    struct quorum_view view;    /* leader, epoch and failed */
    uint64_t committed_at_open; /* the last entry that had certainly committed when the files were opened */
    uint64_t voters_reported;   /* index of the configuration that the broker has */
    enum err effect_err;        /* an effect could not be carried out: no more messages are sent */
    const char *effect_what;
    int64_t storing_ns; /* how long the control loop has waited for votes to be stored, in total */
    int64_t ignores_pre_votes_until_ns;
    struct timer core_timer, ticker, commit_timer;
    struct msg later, gone;
    bool later_posted;
    bool delivery_paused;   /* do_deferred_work() continues the delivery */
    bool confirm_requested; /* do_deferred_work() begins a round of confirmations */
    int posted;             /* requests of the broker that were posted to this loop and haven't run yet */
    bool reopens;           /* reopen the files with `changes` as soon as all writes have ended */
    struct storage_changes changes;
    struct msg *stopped; /* quorum_stop() was called */
    bool storage_stopping;
};

static void deliver_and_advance(struct quorum *q);
static void do_deferred_work(struct msg *msg);

/* Lets do_deferred_work() continue a long delivery, begin a round of confirmations, or go on with a stop. */
static void schedule_deferred_work(struct quorum *q)
{
    if (!q->later_posted)
        loop_post(q->env.control, &q->later, do_deferred_work);
    q->later_posted = true;
}

/* ---- closing ---- */

static enum err refusal_error(const struct quorum *q)
{
    return q->view.failed ? q->view.failed : E_NOT_CONTROLLER;
}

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

/* Frees the quorum. All callbacks and writes have ended. */
static void free_quorum(struct msg *msg)
{
    struct quorum *q = container_of(msg, struct quorum, gone);

    ASSERT(!snapshots_busy(&q->snapshots) && !q->delivery.submitted && q->storage.writes == 0);
    delivery_drop(&q->delivery);
    core_close(&q->core);
    entries_drop(&q->core.log);
    loop_return(q->stopped);
    heap_free(q->env.heap, (char *)q->env.settings.dir);
    heap_free(q->env.heap, q);
}

/* Continues a stop or a reopening; called whenever some work has ended. The steps run in order: wait for
 * submitted entries, halt the core, write a last snapshot (only for a stop), close the files. */
static void continue_closing(struct quorum *q)
{
    if (q->stopped && q->phase == RUNNING &&
        (!voters_is_only_voter(&q->core.voters.now, q->core.server_id) || !q->delivery.submitted))
        halt_quorum(q);
    if (q->stopped && q->phase == TAKING_OVER)
        halt_quorum(q);
    if (q->phase == CLOSED)
        delivery_end_entries(&q->delivery, refusal_error(q));
    if (q->storage_stopping || q->phase != CLOSED || q->storage.writes > 0 || q->later_posted ||
        snapshots_busy(&q->snapshots))
        return;
    if (q->reopens && !q->view.failed) {
        q->reopens = false;
        q->phase = OPENING;
        core_close(&q->core);
        storage_open(&q->storage, q->changes);
    } else if (q->stopped && q->posted == 0 &&
               (q->view.failed || q->storage.found.takes_over || !snapshots_take_last(&q->snapshots))) {
        q->storage_stopping = true;
        storage_stop(&q->storage, call_begin(q->env.control, &q->gone, free_quorum));
    }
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

void quorum_stop(struct quorum *q, struct msg *stopped)
{
    ASSERT(!q->stopped && stopped);
    q->stopped = stopped;
    observer_stop(&q->observer);
    snapshots_cancel_fetch(&q->snapshots);
    storage_end_waits(&q->storage);
    schedule_deferred_work(q);
}

/* ---- events and their effects ---- */

static void on_entries_stored(struct storage_write *w);

/* The core's clock stands still while this node stores a vote. The node can't receive anything meanwhile, so
 * that time says nothing about the other voters, and must not count towards a timeout. */
static struct core_now read_core_clock(const struct quorum *q)
{
    return (struct core_now){(io_clock(q->env.io) - q->storing_ns) / NS_PER_MS, io_wall_ms(q->env.io)};
}

/* Blocks until the epoch and the vote are on disk. If that takes long, the voters with fast disks time out
 * meanwhile, and ask for pre-votes. If this node granted those, they would all stand at once, and depose the
 * winner. So it ignores pre-votes for a moment afterwards. */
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
    const int64_t ended = io_clock(q->env.io), took_ns = ended - began;
    const int64_t most_ns = q->env.settings.election_ms * NS_PER_MS / 2;

    q->storing_ns += took_ns;
    if (has_changed)
        q->ignores_pre_votes_until_ns = ended + min(took_ns, most_ns);
}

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
     * have stored it. */
    if (peers_update(&q->peers))
        messages_send_heartbeats(&q->messages, core_last_index(&q->core) - (core_barrier(&q->core) > 0));
    if (fx->n > 0) {
        if (fx->cut)
            TRACE(q->env.io, quorum_truncated, (long long)entries_offset(log, fx->first));
        storage_write(&q->storage, log, fx->first, on_entries_stored);
        if (entries_at(log, fx->first)->kind != ENTRY_DATA && q->delivery.leads && core_leads(&q->core))
            q->env.ops.skipped(q->env.ops.arg, entries_end(log));
    }
    for (unsigned i = 0; i < fx->n_messages; i++)
        messages_send(&q->messages, &fx->messages[i]);
}

static void feed_event_to_core(struct quorum *q, const struct core_event *e)
{
    int64_t now = loop_now(q->env.control), due;
    struct core_effects fx;

    ASSERT(q->phase == RUNNING);
    core_set_event(&q->core, e, read_core_clock(q));
    while (core_step(&q->core, &fx))
        apply_effects(q, &fx);
    due = core_deadline(&q->core) * NS_PER_MS + q->storing_ns;
    timer_set(q->env.control, &q->core_timer, due > now ? due : now + NS_PER_MS);
}

static void handle_core_event(struct quorum *q, const struct core_event *e)
{
    feed_event_to_core(q, e);
    deliver_and_advance(q);
}

/* caught_up: this node has everything that the leader had committed. */
static void report_leader(struct quorum *q, int32_t leader, int32_t epoch, bool self, bool caught_up)
{
    q->view.leader = caught_up || q->delivery.loaded ? leader : -1; /* rule 4 of observer.h */
    q->view.epoch = epoch;
    if (caught_up)
        delivery_caught_up(&q->delivery, leader);
    delivery_report_leader(&q->delivery, leader, epoch, self ? entries_end(&q->core.log) : -1);
}

/* Carries out what membership.c has decided, if anything. */
static void handle_decision(struct quorum *q, const struct core_event *e)
{
    if (e && e->type == CORE_TRANSFER) /* submitted entries fail */
        report_leader(q, -1, core_epoch(&q->core), false, false);
    if (e)
        handle_core_event(q, e);
}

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
        replace_dead_leader(q);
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

/* Only a node that can never vote adopts Kafka's voters. */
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

/* Delivers committed entries in steps, so that no callback takes long. Many may have committed at once: the
 * whole log after a start, or 1 MB from a leader. */
static void deliver_committed_entries(struct quorum *q)
{
    size_t replayed = 0, most = q->delivery.loaded ? QUORUM_STEP_BYTES : DRAFT_STEP_BYTES;

    ASSERT(q->delivery.index <= last_deliverable_index(q) || q->delivery.index <= q->committed_at_open);
    while (!q->delivery_paused && q->phase == RUNNING && q->delivery.index < last_deliverable_index(q)) {
        uint64_t index = q->delivery.index + 1;
        const struct entry *e = entries_at(&q->core.log, index);
        char why[REFUSAL_TEXT_MAX];
        enum err err;

        if (replayed >= most) {
            q->delivery_paused = true;
            schedule_deferred_work(q);
            return;
        }
        if (q->core.observes && index > q->core.voters.index)
            observe_voters(q, e, index);
        err = delivery_deliver_entry(&q->delivery, e, &replayed, why);
        if (err)
            fail_quorum(q, err, why);
    }
}

static void advance_observer(struct quorum *q)
{
    if (opening_names_this_node(&q->env.settings, &q->storage.state, &q->core.voters)) {
        TRACE(q->env.io, quorum_became_voter);
        reopen_storage(q, (struct storage_changes){0});
        return;
    }
    entries_forget(&q->core.log, q->delivery.index);
    report_leader(q, q->observer.leader, q->observer.epoch, false, observer_caught_up(&q->observer));
    if (q->stopped)
        return;
    snapshots_take_if_due(&q->snapshots, false);
    observer_fetch(&q->observer);
}

/* A node that stops loses its connections to the other voters, so its entries would wait until it steps
 * down. */
static bool is_disconnecting(const struct quorum *q)
{
    return q->storage.waits_ended && !voters_is_only_voter(&q->core.voters.now, q->core.server_id);
}

static void advance_voter(struct quorum *q)
{
    uint64_t delivered = q->delivery.index, barrier = core_barrier(&q->core);
    bool leads = barrier > 0 && delivered >= barrier && !q->membership.transfers && !is_disconnecting(q);
    int32_t leader = leads ? q->env.settings.node_id : peers_leader(&q->peers), epoch = core_epoch(&q->core);
    bool has_own = delivered >= q->committed_at_open || delivered == core_last_index(&q->core);
    bool has_all = delivered >= q->peers.leader.first_commit && has_own;
    bool caught_up = leads || (leader >= 0 && has_all && q->delivery.barrier_epoch == epoch);

    report_leader(q, leader, epoch, leads, caught_up);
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

static void deliver_and_advance(struct quorum *q)
{
    if (q->phase == RUNNING && q->effect_err)
        fail_quorum(q, q->effect_err, q->effect_what);
    if (q->phase != RUNNING)
        return;
    if (q->delivery.leads && !core_leads(&q->core))
        report_leader(q, -1, core_epoch(&q->core), false, false);
    deliver_committed_entries(q);
    if (q->phase == RUNNING && !q->core.observes)
        advance_voter(q);
    else if (q->phase == RUNNING && !q->delivery_paused)
        advance_observer(q);
}

static void do_deferred_work(struct msg *msg)
{
    struct quorum *q = container_of(msg, struct quorum, later);
    bool requested = q->confirm_requested, paused = q->delivery_paused;

    q->later_posted = q->confirm_requested = q->delivery_paused = false;
    if (!q->delivery.leads || q->storage.waits_ended) { /* a node that stops is about to be disconnected */
        delivery_end_confirms(&q->delivery, INT64_MAX, E_NOT_CONTROLLER);
    } else if (requested) {
        peers_begin_round(&q->peers);
        messages_send_heartbeats(&q->messages, core_last_index(&q->core));
        delivery_end_confirms(&q->delivery, peers_confirmed_round(&q->peers), E_OK); /* for a single voter */
    }
    if (paused || (q->delivery.leads && is_disconnecting(q)))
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

/* The first batch doesn't count as a log: every fixed voter writes it by itself. */
static bool is_fixed_voter_without_log(const struct quorum *q)
{
    return (q->core.observes ? q->storage.found.empty : q->storage.state.founder) &&
           core_last_index(&q->core) <= 1;
}

static void do_periodic_voter_checks(struct quorum *q)
{
    bool fails = storage_hangs(&q->storage, HANG_ELECTIONS * NS_PER_MS * q->env.settings.election_ms) ||
                 q->storage.space.is_full;

    peers_tick(&q->peers);
    /* The library requests no votes if this server isn't in the newest configuration, so it would never learn
     * of its removal. */
    if (voters_index_by_server(&q->core.voters.now, q->core.server_id) < 0 &&
        peers_is_long_leaderless(&q->peers))
        messages_ask_if_removed(&q->messages);
    if (fails || q->storage.space.on_reserve)
        handle_decision(q, membership_hand_over(&q->membership, fails));
    else
        handle_decision(q, membership_record_endpoints(&q->membership));
    deliver_and_advance(q);
}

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

/* ---- the takeover from Kafka ---- */

static void on_takeover_ended(struct takeover *t, enum err err, const char *what)
{
    struct quorum *q = container_of(t, struct quorum, takeover);

    if (err)
        on_storage_failed(&q->storage, err, what);
    else
        reopen_storage(q, (struct storage_changes){0});
}

/* ---- messages from other nodes ---- */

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
        if (membership_accepts_removal(&q->membership, m->epoch, (uint64_t)m->removed->voters_index)) {
            TRACE(q->env.io, quorum_removed);
            reopen_storage(q, (struct storage_changes){.removed_by = m->removed->voters_index});
        }
        break;
    case QUORUM__MESSAGE__KIND_INSTALL_SNAPSHOT:
        if (m->epoch == core_epoch(&q->core))
            snapshots_fetch(
                &q->snapshots, node, (uint64_t)m->install_snapshot->last_index,
                (struct snapshot_id){m->install_snapshot->end_offset, m->install_snapshot->last_epoch});
        break;
    case QUORUM__MESSAGE__KIND_APPEND_RESULT:
        if (!list_empty(&q->delivery.confirms))
            delivery_end_confirms(&q->delivery, peers_confirmed_round(&q->peers), E_OK);
        handle_core_event(q, &event);
        break;
    case QUORUM__MESSAGE__KIND_VOTE:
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
    bool valid;

    if (q->phase == TAKING_OVER)
        return takeover_deliver(&q->takeover, node, bytes);
    if (q->phase != RUNNING)
        return true;
    valid = messages_receive(&q->messages, node, bytes, &in);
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
    uint64_t first = entries_next(&q->core.log);
    enum err err;
    enum observer_step step = observer_on_fetch_response(&q->observer, f, &err);

    if (step == OBSERVER_DIVERGED)
        fail_quorum(q, E_OFFSET_OUT_OF_RANGE,
                    "following the metadata log: this node's copy diverges from the voters' log");
    else if (step == OBSERVER_UNREADABLE)
        fail_quorum(q, err, "reading a batch of the metadata log that a voter sent");
    else if (entries_at(&q->core.log, first))
        storage_write(&q->storage, &q->core.log, first, on_entries_stored);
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
    observer_fetch_later(&q->observer); /* a voter gets another offer instead */
    continue_closing(q);
}

/* ---- requests of the broker ---- */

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
    c->round = q->peers.round + 1;
    delivery_await_confirm(&q->delivery, c);
    q->confirm_requested = true;
    schedule_deferred_work(q);
}

void quorum_end_waits(struct quorum *q)
{
    ASSERT(!q->stopped);
    storage_end_waits(&q->storage);
    schedule_deferred_work(q);
}

static void begin_voter_change(struct msg *msg)
{
    struct quorum_change *c = container_of(msg, struct quorum_change, msg);
    struct quorum *q = c->owner;

    q->posted--;
    handle_decision(q, membership_change(&q->membership, c));
    continue_closing(q);
}

void quorum_change(struct quorum *q, struct quorum_change *c)
{
    ASSERT(!q->stopped);
    c->owner = q;
    c->why[0] = 0;
    post_to_control_loop(q, &c->msg, begin_voter_change);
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

/* ---- opening ---- */

static void on_storage_opened(struct storage *s)
{
    struct quorum *q = container_of(s, struct quorum, storage);
    struct opened *o = &s->found;
    struct core_settings settings = {.cluster_id = q->env.settings.cluster_id,
                                     .election_ms = q->env.settings.election_ms,
                                     .heartbeat_ms = q->env.settings.heartbeat_ms};
    int64_t now = loop_now(q->env.control);
    bool observed = q->core.observes;

    if (o->takes_over) {
        q->phase = TAKING_OVER;
        q->voters_reported = UINT64_MAX;
        takeover_start(&q->takeover);
        continue_closing(q);
        return;
    }
    if (!q->stopped)
        delivery_keep_replaced(&q->delivery, &q->core.log, o->disk.snapshot.id.offset);
    entries_drop(&q->core.log);
    if (q->stopped) {
        opened_drop(o, q->env.free_list);
        q->phase = CLOSED;
        continue_closing(q);
        return;
    }
    core_load(&q->core, &o->disk);
    if (q->env.settings.observes && q->core.voters.now.n > 0)
        q->voters_reported = UINT64_MAX; /* Kafka's snapshots have no index that would show a change */
    q->committed_at_open = o->committed;
    delivery_resume(&q->delivery, &q->core.log, o->image, o->disk.snapshot.id.epoch);
    peers_update(&q->peers);
    report_voters(q);
    q->phase = RUNNING;
    if (q->core.observes) {
        observer_start(&q->observer, observed);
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
