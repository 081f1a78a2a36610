/* `weir configs --entity-type users`: the passwords of users who log in by SCRAM. The syntax is that of
 * Kafka's tool:
 *
 *     --add-config 'SCRAM-SHA-256=[iterations=8192,password=SECRET]'     --delete-config SCRAM-SHA-256 */
#pragma once
#include "metadata/controller.h"
#include "tools/cli/tool.h"

void scram_users_alter(struct tool *t, const char *user, const struct properties *add,
                       const struct properties *remove);
/* Parses the values of `storage format --add-scram`: SCRAM-SHA-256=[name=alice,password=SECRET], also with
 * iterations=, salt= and saltedpassword=. Memory: t->arena. Returns false if it has reported an error. */
bool scram_users_parse(struct tool *t, const struct flag_value *list, struct initial_users *out);
/* Prints the SCRAM mechanisms for which the user has credentials; for all users if `user` is NULL. The
 * session must have begun. */
void scram_users_describe(struct tool *t, const char *user);
