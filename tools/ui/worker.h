/* A "worker" is a child process of `weir ui` that runs one command after the other, over the same connections to
 * the cluster. So a page that refreshes itself every few seconds starts no processes, and doesn't log in again.
 *
 * The worker reads a command's arguments from stdin. Each argument ends with a zero byte, and an empty argument
 * ends the command. If the command succeeds, a zero byte follows its output on stdout, which otherwise has no
 * control characters but tabs and line feeds. If the command fails, the worker exits with that command's code.
 * So nothing that has gone wrong outlasts a command, and the next worker reads --command-config again.
 *
 * Loop: the worker's main thread. */
#pragma once
#include "tools/cli/tool.h"

/* Runs commands until one fails, or stdin ends. */
void ui_worker_run(struct tool *t);
