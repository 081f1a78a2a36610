/* Turns a failed connection into a message for the user that says what went wrong and what to do next. weir
 * and weir-console both use it. */
#pragma once
#include "base/mem.h"
#include "net/client/connect_error.h"

/* Returns the message for a failed connection. `to_controller` says that the command was given
 * --bootstrap-controller. */
const char *connect_advice(struct arena *a, const struct connect_error *e, bool to_controller);
