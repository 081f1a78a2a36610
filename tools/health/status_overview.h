/* `weir status --overview`, which `weir ui` runs, prints the cluster's state as one line of JSON. The line
 * has the same fields as the brokers' status page has for findings, brokers, quorum, balancer and moves
 * (broker/monitor/status.h). The command needs no more permissions than `weir status`, so a node's object has
 * only these fields:
 *
 *   {"id":1, "kafka":false, "version":"0.4.0", "led":3, "replicas":9, "size":1000, "dirs":[…]}
 *   {"id":2, "error":"…", "state":"behind"}
 *
 * The second form is for a node without statistics. If it has "state", the page shows that in place of the
 * words "no response".
 * If the user may not describe the cluster, the line ends after the findings. */
#pragma once
#include "cluster/diagnosis.h"
#include "tools/cli/tool.h"

void status_overview_print(struct tool *t, const struct view *v, const struct diagnosis *d);
