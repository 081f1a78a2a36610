/* Asks the leaders of any partitions how old the records at given offsets are, with one RecordAges request
 * for each leader. A group's coordinator uses the ages to give the group's lag as a time.
 *
 * Call record_ages_want() for each record, and then record_ages_request(). When the callback done() runs,
 * each struct record_age is filled in.
 *
 * Loop:   the loop on which the channel is called.
 * Memory: from the arena.
 * Order:  done() runs once, and never inside a function of this header.
 * Always: if a leader doesn't respond, or runs Kafka, only the ages in that leader's partitions
 *         are unknown. */
#pragma once
#include "base/containers/vector.h"
#include "broker/peer/channel.h"
#include "metadata/image.h"

/* The most records that one leader is asked about; further ages stay unknown. */
enum { RECORD_AGES_MAX = 20000 };

struct record_age {
    int64_t age_ms; /* -1 if the age is unknown */
    /* How much of its retention the record has used up, in thousandths. At 1000, retention deletes the
     * record. */
    int16_t retention_used;
    /* How many offsets, from the requested offset on, lie before the start of the log. */
    int64_t deleted;
    /* True if the record begins the partition's oldest open transaction, so that consumers with
     * read_committed don't get it yet. */
    bool is_unstable;
};

/* One query for the ages of some records. The caller sets `arena` and `done`, and zeroes the other fields. */
struct record_ages {
    struct arena *arena;
    void (*done)(struct record_ages *a);
    VECTOR(struct ages_of_leader *) leaders;
    int calls; /* the requests in progress */
    struct msg finish;
};

/* Adds the record at `offset` to the query. Returns the struct that will have the record's age when done()
 * runs. Returns NULL if the partition doesn't exist or has no leader, or if the query already has
 * RECORD_AGES_MAX records for that leader. */
const struct record_age *record_ages_want(struct record_ages *a, const struct image_topic *topic,
                                          int32_t partition, int64_t offset);
void record_ages_request(struct record_ages *a, struct loop *home, struct channel *channel);
