/* When a share group gives up on a record, this module writes a "dead letter" about the record to the group's
 * dead-letter topic (KIP-1191). Until then the record has the state ARCHIVING. A "source" is one partition,
 * as one share group sees it, whose records need dead letters.
 *
 *       stored as ARCHIVING ─► check the topic ─► read the records ─► Produce, acks=all ─► ARCHIVED
 *                  ▲           or create it       if they are copied         │
 *                  └──────────────── back-off ◄──── any failure ─────────────┘
 *
 * Loop:   the serving loop of the sources. The thread pool reads and decompresses the records.
 * Memory: a few writes run at a time, each with one batch. A source must stay valid from
 *         dead_letters_attach() until dead_letters_detach().
 * Order:  users take turns, and so do the sources of each user. A source has at most one write in progress.
 *         No write begins while the source's client is over its producer_byte_rate. attempted() never runs
 *         inside a function of this header.
 * Rights: letters wait while the user who has configured the dead-letter topic lacks WRITE on that topic. A
 *         missing topic is created as that user.
 * Always: a record becomes ARCHIVED only in three cases: all in-sync replicas have its letter; its group no
 *         longer has a dead-letter topic; or the record is itself in the dead-letter topic. A failed write is
 *         repeated for as long as it takes, so a letter may be written twice. */
#pragma once
#include "broker/node/partition_id.h"
#include "broker/services/share/leader/in_flight.h"
#include "broker/services/share/leader/share_client.h"
#include "config/settings.h"
#include "net/backoff.h"

/* One partition of one share group, for whose failed records dead letters are written. */
struct dead_letter_source {
    struct slice group_id;
    const struct share_client *client;
    struct partition_id id;
    struct in_flight *in_flight;
    /* Runs after each write to the dead-letter topic, whether the write failed or not. The callback may call
     * dead_letters_detach() on `s`. */
    void (*attempted)(struct dead_letter_source *s);
    enum err err; /* why the dead letters can't be written; set once that has lasted a few seconds */
    /* private */
    struct dead_letters *all;
    struct list link; /* in dead_letters.queue */
    struct letter_write *write;
    struct backoff backoff;
    int64_t failing_since_ns, quiet_until_ns;
};

/* Returns the name of the group's dead-letter topic. The name is empty if the group has no such topic, or if
 * the feature share.version is below 2. */
struct slice dead_letter_topic(struct settings group);

void dead_letters_attach(struct dead_letters *all, struct dead_letter_source *s);
/* Queues the writing of dead letters for the failed records of `s`, which is one partition of one share
 * group. Call it when the share coordinator has stored records in the state ARCHIVING. */
void dead_letters_wake(struct dead_letter_source *s);
void dead_letters_detach(struct dead_letter_source *s);

/* Creates the writer of dead letters for one serving loop. Each serving loop has one. */
struct dead_letters *dead_letters_new(struct serving_loop *owner);
/* Stops the event loop's writer of dead letters. Completes `call` (base/call.h) when the writes in progress
 * have ended. Call it after dead_letters_detach() has been called for every attached partition. */
void dead_letters_stop(struct dead_letters *all, struct msg *call);
void dead_letters_drop(struct dead_letters *all);
