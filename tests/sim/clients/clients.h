/* Test clients, each with its own connection. They record every response in the partition's history (partition_history.h).
 *
 *     producer   writes to one partition: acks 0, 1 or all, idempotent or not, several batches in flight
 *     reader     fetches a topic's partitions with a session and long polls, and sometimes rewinds
 *     admin      creates and deletes topics, requests metadata, changes settings, deletes records
 *
 * Loop:    one NET loop of the clients' machine, which never fails.
 * Retries: as in reactions.def. A producer that isn't idempotent has retries=0.
 * Always:  each response is checked against the history at once; a contradiction ends the process. */
#pragma once
#include "connection.h"
#include "partition_history.h"
#include "tests/sim/damage/bad_disks.h"

struct clients;

enum { PRODUCER_FLIGHT = 5, HISTORIES_MAX = 12 };

struct clients_tally {
    uint64_t produced, answered, silent, retried, refused, new_ids, new_epochs;
    uint64_t fetched, waited, records, sessions, out_of_range, dials;
    uint64_t topics_made, topics_gone, metadata, settings, deleted, offsets, times;
    uint64_t too_early; /* batches rejected because the server's clock was far behind */
};

struct clients *clients_new(struct sim *s, int node, int server);
struct history *clients_history(struct clients *c, const char *topic, int partition);
/* Adds a producer. acks is -1, 1 or 0. */
void clients_add_producer(struct clients *c, struct history *b, int16_t acks, bool idempotent);
void clients_add_reader(struct clients *c, const char *topic);
void clients_add_admin(struct clients *c);
/* Adds a topic that the clients use. settings: "name=value", separated by commas. The admin client creates it, and
 * tries until it exists. */
void clients_add_topic(struct clients *c, const char *topic, int partitions, const char *settings);
/* The server is one broker of several. The topics are assigned to it, and the admin client only creates them. The
 * broker may not know them yet, or not lead them. */
void clients_use_one_broker(struct clients *c);
/* The topics have `replicas` replicas on the brokers 1 .. brokers, and each client looks for the leader of its
 * partition. Acknowledged records survive the loss of one broker, so the history isn't compared with a single disk. */
void clients_of_cluster(struct clients *c, int brokers, int replicas);
/* Also makes the admin client move replicas between brokers and log directories. */
void clients_move_replicas(struct clients *c);
/* Makes the producers wait that many times as long between their requests. */
void clients_slow_down(struct clients *c, int factor);
/* Readers then fetch again if they receive a batch that this injector has damaged. */
void clients_expect_damage(struct clients *c, const struct bad_disks *j);
void clients_start(struct clients *c);
/* Reports that the server's wall clock has jumped or restarted, and is now `ahead_ms` ahead of the clients' clock. */
void clients_clock(struct clients *c, int64_t ahead_ms);
/* Sets a goal: every producer gets `n` more batches acknowledged, every reader reads from the start to the last acknowledged record, and
 * the admin client completes 20 more rounds. */
void clients_goal(struct clients *c, int n);
void clients_clear_goal(struct clients *c); /* clears the goal */
bool clients_reached(const struct clients *c);
void clients_print_progress(const struct clients *c); /* prints each client's progress to stderr */
int clients_histories(struct clients *c, struct history **v);
const struct clients_tally *clients_tally(const struct clients *c);
void clients_drop(struct clients *c); /* also ends the clients' machine */
