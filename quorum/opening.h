/* Opens the metadata log, and finds out whether this node is a voter, the only voter, or an observer.
 * Loop: a DISK loop; blocking calls. */
#pragma once
#include "quorum/core.h"
#include "quorum/quorum_files.h"

struct opened {
    struct image *image; /* of the snapshot, with its only reference */
    struct quorum_state state;
    struct core_disk disk;
    uint64_t last;      /* index of the log's last entry */
    uint64_t committed; /* for a voter: the last entry that is known to be committed */
    int32_t epoch;      /* the newest in the log and in weir-quorum-state; 0: there is none */
    bool empty; /* this node observes, and may begin the log with the other fixed voters (initial_voters.h) */
    int64_t log_start;
    bool takes_over; /* the files are Kafka's, and are to be taken over (takeover.h); nothing was loaded */
};

/* Reads the snapshot, weir-quorum-state and the log. If there is no log and `first` has voters, begins one with that configuration.
 * Errors are also stored in d->err. Call opened_drop() afterwards, even after an error. */
enum err opening_read(struct quorum_files *d, const struct voters *first, struct opened *out);

/* Opens the log and determines this node's role. fetches: this node may be an observer. begins: the fixed voters have agreed to begin
 * the log, which has at most its first batch. After an error, which is also in d->err, `out` needs no freeing. */
enum err opening_load_and_choose_role(struct quorum_files *d, bool fetches, bool begins, struct opened *out);
/* Frees everything in `o` that hasn't been taken over. */
void opened_drop(struct opened *o, struct free_list *g);
/* True if the newest configuration makes an observer a voter. */
bool opening_names_this_node(const struct quorum_settings *s, const struct quorum_state *state,
                             const struct voters_log *l);
