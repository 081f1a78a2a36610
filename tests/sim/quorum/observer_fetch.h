/* A simplified Fetch, by which an observer gets committed batches from voters. If a voter has nothing new, the observer retries a little
 * later. If the node doesn't vote, the observer tries another one.
 * Thread: the control loop's callbacks. */
#pragma once
#include "voter.h"

void qobserver_fetch(void *arg, int64_t offset, int32_t epoch); /* quorum_ops.fetch */
void qobserver_serve_fetch(struct qnode *n, int from, struct slice body);
void qobserver_handle_response(struct qnode *n, int from, struct slice body);
void qobserver_stop(struct qnode *n);
