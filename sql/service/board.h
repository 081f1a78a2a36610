/* The *board* is where the SQL servers of a group store their last assignment of queries (assignment.h). It
 * is one record in the topic of status reports, with the key "#assignment <group>".
 *
 * Always: each member computes the next assignment from the last record, and acts on it. The member with the
 *         lowest id writes that assignment if it differs from the record. So no member waits for another, and
 *         members that disagree for a moment agree once they have read the same record. */
#pragma once
#include "sql/running/reporter.h"
#include "sql/service/assignment.h"

/* Reads and writes the record in which the SQL servers store which server runs which query. The arguments of
 * sql_board_new() must outlive the board. */
struct sql_board;
struct sql_board *sql_board_new(struct heap *heap, struct sql_cluster *c, struct sql_reporter *reporter,
                                const char *service_id, const char *group);
void sql_board_drop(struct sql_board *b);

/* Reads the new records of the status topic, and sets *last to the latest stored assignment of queries to
 * servers. The first call waits until it has read to the topic's end. During an outage, later calls give the
 * assignment that was read last. */
bool sql_board_read(struct sql_board *b, struct arena *a, struct sql_assignment *last, struct sql_error *e);
/* Writes `next`, an assignment of queries to servers, to the status topic. Does so only if `member_id` is the
 * lowest id among the members, and the topic has a different assignment. Doesn't wait for the broker. */
void sql_board_post(struct sql_board *b, const char *member_id, const struct sql_assignment *next);
