/* Opens the metadata log, and finds out whether this node is one of several voters, the only voter, or an
 * observer.
 * Loop: a DISK loop, because the calls block. */
#pragma once
#include "quorum/core.h"
#include "quorum/quorum_files.h"

struct opened {
    struct image *image; /* the snapshot's metadata; this struct holds the only reference */
    struct quorum_state state;
    struct core_disk disk;
    uint64_t last;      /* the Raft index of the log's last entry */
    uint64_t committed; /* for a voter: the index of the last entry that is known to be committed */
    int32_t epoch;      /* the newest epoch in the log and in weir-quorum-state; 0 if there is none */
    /* This node has no log yet. It is an observer for now, and may begin the log together with the other
     * fixed voters (initial_voters.h). */
    bool empty;
    int64_t log_start;
    /* True if Kafka has written the log's files, so that weir must first take them over (takeover.h). In that
     * case, nothing was loaded. */
    bool takes_over;
};

/* Reads the newest snapshot, weir-quorum-state and the log into `out`. If there is no log, and `first` lists
 * voters, creates a log that begins with those voters. An error is also stored in d->err. Call opened_drop()
 * afterwards, even after an error. */
enum err opening_read(struct quorum_files *d, const struct voters *first, struct opened *out);

/* Opens the metadata log, loads it into `out`, and determines whether this node is a voter or an observer (a
 * node that copies the log without voting). `fetches` is true if this node is able to be an observer.
 * `begins` is true if the fixed voters have agreed to begin a new log; this node's log then has at most its
 * first batch. An error is also stored in d->err, and `out` then needs no freeing. */
enum err opening_load_and_choose_role(struct quorum_files *d, bool fetches, bool begins, struct opened *out);
/* Frees everything in `o` of which the caller hasn't taken ownership. */
void opened_drop(struct opened *o, struct free_list *g);
/* Returns true if the log's newest list of voters includes this node, so that it must change from an observer
 * to a voter. */
bool opening_names_this_node(const struct quorum_settings *s, const struct quorum_state *state,
                             const struct voters_log *l);
