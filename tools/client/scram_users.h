/* `weir configs --entity-type users`: the passwords of users who log in by SCRAM. The syntax is that of
 * Kafka's tool:
 *
 *     --add-config 'SCRAM-SHA-256=[iterations=8192,password=SECRET]'     --delete-config SCRAM-SHA-256 */
#pragma once
#include "metadata/controller.h"
#include "proto/schema/DescribeUserScramCredentials.h"
#include "tools/cli/tool.h"

enum { SCRAM_USERS_ITERATIONS = 4096 }; /* the default, and also the least that Kafka accepts */

typedef struct DescribeUserScramCredentialsResponse_DescribeUserScramCredentialsResult scram_user;

/* Returns the mechanism's number, or 0 after printing an error. */
int8_t scram_users_parse_mechanism(struct tool *t, const char *name);
/* Sets and deletes a user's passwords, in a session that has begun. Unless `password` is a null slice, it
 * replaces the passwords in `add`. Returns false after printing an error. */
bool scram_users_change(struct tool *t, const char *user, const struct properties *add,
                        const struct properties *remove, struct slice password);
/* Begins a session, makes the changes, and prints what Kafka's tool prints. */
void scram_users_alter(struct tool *t, const char *user, const struct properties *add,
                       const struct properties *remove);
/* Parses the values of `storage format --add-scram`: SCRAM-SHA-256=[name=alice,password=SECRET], also with
 * iterations=, salt= and saltedpassword=. Memory: t->arena. Returns false if it has reported an error. */
bool scram_users_parse(struct tool *t, const struct flag_value *list, struct initial_users *out);
/* Prints the SCRAM mechanisms for which the user has credentials; for all users if `user` is NULL. The
 * session must have begun. */
void scram_users_describe(struct tool *t, const char *user);
/* Asks for the credentials of the user, or of all users if `user` is NULL. Returns NULL after printing an
 * error. */
const struct DescribeUserScramCredentialsResponse *scram_users_read(struct tool *t, const char *user);
const char *scram_users_mechanism(
    const struct DescribeUserScramCredentialsResponse_CredentialInfo *credential);
/* Adds "user" and "credentials" to the open row. With `prints`, also prints them in Kafka's words. */
void scram_users_add_fields(struct rows *r, const scram_user *user, bool prints);
