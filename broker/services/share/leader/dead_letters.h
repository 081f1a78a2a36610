/* Writes the records that share groups have given up to their dead-letter topics (KIP-1191).
 *
 *     stored as ARCHIVING ─► check the topic ─► read the records ─► Produce, acks=all ─► ARCHIVED
 *                ▲           or create it       if they are copied         │
 *                └──────────────── back-off ◄──── any failure ─────────────┘
 *
 * Loop:   the serving loop of the share partitions. The pool reads and decompresses the records.
 * Memory: a few writes run at a time, each with one batch. A source is lent from dead_letters_attach() until dead_letters_detach().
 * Order:  users take turns, and so do the sources of each. A source has at most one write, and none begins while its client is over
 *         producer_byte_rate. attempted() never runs inside a function of this header.
 * Rights: letters wait while the user who has named the topic lacks WRITE on it. A missing topic is created as that user.
 * Always: a record becomes ARCHIVED only if all in-sync replicas have its letter, its group no longer has a dead-letter topic, or it is in
 *         that topic itself. A failed write is repeated for as long as it takes, so a letter may be written twice. */
#pragma once
#include "broker/node/partition_id.h"
#include "broker/services/share/leader/in_flight.h"
#include "broker/services/share/leader/share_client.h"
#include "config/settings.h"
#include "net/backoff.h"

/* A share partition, as the writer sees it. */
struct dead_letter_source {
    struct slice group_id;
    const struct share_client *client;
    struct partition_id id;
    struct in_flight *in_flight;
    /* Runs after each write, failed or not. It may detach the source. */
    void (*attempted)(struct dead_letter_source *s);
    enum err err; /* why its letters wait, once that has lasted a few seconds */
    /* private */
    struct dead_letters *all;
    struct list link; /* in dead_letters.queue */
    struct letter_write *write;
    struct backoff backoff;
    int64_t failing_since_ns, quiet_until_ns;
};

/* Returns the group's dead-letter topic. Empty: it has none, or share.version is below 2. */
struct slice dead_letter_topic(struct settings group);

void dead_letters_attach(struct dead_letters *all, struct dead_letter_source *s);
void dead_letters_wake(struct dead_letter_source *s); /* call it when records are stored as ARCHIVING */
void dead_letters_detach(struct dead_letter_source *s);

/* One for each serving loop. */
struct dead_letters *dead_letters_new(struct serving_loop *owner);
void dead_letters_stop(struct dead_letters *all, struct msg *call); /* after all sources are detached */
void dead_letters_drop(struct dead_letters *all);
