/* Clients that administrate a cluster. Each sends one request at a time, to any broker, and remembers what it was told.
 *
 * Always: a change that was answered as done is in the committed log. A topic that was created exists for the controller, so
 *         creating it again is refused; one that was deleted doesn't;
 *         once a broker has answered that a change is done, its Metadata shows the change on every connection;
 *         Metadata shows the state of one offset of the committed log, and on one connection never an older one than before;
 *         no broker answers NOT_CONTROLLER. Some clients ask controllers, of which only the active one does what it is asked.
 * Loop:   one NET loop of the clients' machine, which never fails. A contradiction ends the process. */
#pragma once
#include "judge_images.h"

struct cclients;

struct cclients_tally {
    uint64_t dials, asked, unanswered, late, refused;
    uint64_t made, deleted, grown, settings, shown, repeated;
    uint64_t elections, moves, levels, removals, isrs, stale_beats, not_controller;
    uint64_t metadata, stale, made_checks, gone_checks, clusters, described;
};

/* Nodes 1 .. voters are controllers; brokers: the nodes that are, as bits. */
struct cclients *cclients_new(struct sim *s, int node, int voters, uint32_t brokers, struct cbook *book);
void cclients_start(struct cclients *c);
/* The clients never unregister this broker, and never turn ELR off by force: partitions that only it has would have
 * no leader any more. */
void cclients_spare(struct cclients *c, int broker);
/* Sets a goal: each client creates a topic through every broker, with a replica on each, and sees the newest state on
 * every broker. */
void cclients_goal(struct cclients *c);
bool cclients_reached(const struct cclients *c);
void cclients_rest(struct cclients *c);      /* ends the goal */
void cclients_say(const struct cclients *c); /* prints who hasn't reached it, on standard error */
const struct cclients_tally *cclients_tally(const struct cclients *c);
void cclients_drop(struct cclients *c); /* ends the machine */
