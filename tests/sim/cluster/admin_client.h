/* The admin clients of the `cluster` scenario. Each sends one request at a time to any broker, and checks the responses.
 *
 * Always: an acknowledged change is in the committed log. Creating a topic again is rejected until it is deleted;
 *         once a broker has acknowledged a change, its Metadata shows the change on every connection;
 *         Metadata shows the state at one offset of the committed log, and never goes backwards on one connection;
 *         no broker returns NOT_CONTROLLER. Some clients connect to controllers, where only the active one executes requests.
 * Loop:   one NET loop of the clients' machine, which never fails. A contradiction ends the process. */
#pragma once
#include "check_images.h"

struct admin_clients;

struct admin_clients_tally {
    uint64_t dials, asked, unanswered, late, refused;
    uint64_t made, deleted, grown, settings, shown, repeated;
    uint64_t elections, moves, levels, removals, isrs, stale_beats, not_controller;
    uint64_t metadata, stale, made_checks, gone_checks, clusters, described;
};

/* Nodes 1 .. voters are controllers. `brokers` is a bit set of the nodes that are brokers. */
struct admin_clients *admin_clients_new(struct sim *s, int node, int voters, uint32_t brokers,
                                        struct metadata_check *history);
void admin_clients_start(struct admin_clients *c);
/* The clients never unregister this broker, and never turn ELR off by force: partitions with their only replica there would lose their
 * leader. */
void admin_clients_spare(struct admin_clients *c, int broker);
/* Sets a goal: each client creates a topic through every broker, with a replica on each, and sees the newest state on
 * every broker. */
void admin_clients_goal(struct admin_clients *c);
bool admin_clients_reached(const struct admin_clients *c);
void admin_clients_clear_goal(struct admin_clients *c); /* clears the goal */
/* Prints each client's progress to stderr. */
void admin_clients_print_progress(const struct admin_clients *c);
const struct admin_clients_tally *admin_clients_tally(const struct admin_clients *c);
void admin_clients_drop(struct admin_clients *c); /* also ends the clients' machine */
