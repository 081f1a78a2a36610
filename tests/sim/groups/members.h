/* Consumers of one topic in two groups, one of each protocol. They join, own partitions, commit ever larger offsets, read them back,
 * and at times leave and come again.
 *
 * Judges, by what members were told:
 *   - within a generation or epoch a partition has one owner
 *   - a committed offset is neither lost nor goes back
 *   - a stable group outlives its coordinator without a rebalance: members_note_generations(), members_judge_generations()
 * Loop: that of the clients (clients/clients.h), who make the topic. */
#pragma once
#include "tests/sim/clients/clients.h"

struct members;

struct members_tally {
    uint64_t commits, fetches, joined, left;
};

struct members *members_new(struct clients *c, const char *topic, int partitions);
void members_rest(struct members *ms, bool rest); /* true: no member leaves any more */
/* Everybody is in its group, every partition has an owner, whose commits go through, and no group has changed for a while. */
bool members_settled(void *members);
void members_say(const struct members *ms); /* on standard error */
int members_coordinator(const struct members *ms, int group);
void members_note_generations(struct members *ms);
void members_judge_generations(const struct members *ms);
/* Each has had an answer of its coordinator since members_note_generations(). */
bool members_heard_all(void *members);
const struct members_tally *members_tally(const struct members *ms);
void members_drop(struct members *ms); /* after clients_drop() */
