/* Implements Kafka's two settings that map the name with which a client has authenticated to the name of its
 * Kafka principal.
 *
 * ssl.principal.mapping.rules maps the subject of a client's certificate:
 *
 *     RULE:^CN=(.*?),OU=admins.*$/$1/L, DEFAULT
 *
 * A rule has a pattern, a replacement in which $1 is the first group, and optionally L or U for lower or
 * upper case. The first rule whose pattern matches the whole name is applied. DEFAULT keeps the name as it
 * is.
 *
 * sasl.kerberos.principal.to.local.rules maps Kerberos principals such as kafka/host@REALM:
 *
 *     RULE:[2:$1@$0](.*@EXAMPLE.COM)s/@[A-Z.]+//L, DEFAULT
 *
 * This rule is for principals with 2 parts before the realm. The format in the brackets builds a name from
 * the realm ($0) and the parts ($1, $2). The rule applies if the expression in parentheses matches that whole
 * name. Then s/// replaces the first match in the name, or with g every match. DEFAULT takes the principal's
 * first part, if the principal's realm is this machine's realm.
 *
 * Loop: any thread, because parsed rules never change. */
#pragma once
#include "base/err.h"
#include "base/mem.h"

struct name_rules;

/* Parses a value of ssl.principal.mapping.rules. NULL or "" means DEFAULT. Returns E_INVALID_CONFIG, with the
 * reason in `why`, if the text is invalid. */
enum err name_rules_new(struct heap *h, const char *text, char *why, size_t why_size,
                        struct name_rules **out);
void name_rules_drop(struct name_rules *r);
/* Maps a certificate's subject to the principal's name, and writes the result to `to`. Returns false if no
 * rule matches, or if matching takes too much work. The client must then be refused. */
bool name_rules_apply(const struct name_rules *r, struct slice name, struct bytes *to);

struct kerberos_rules;

/* Parses a value of sasl.kerberos.principal.to.local.rules. NULL or "" means DEFAULT. Returns
 * E_INVALID_CONFIG, with the reason in `why`, if the text is invalid. */
enum err kerberos_rules_new(struct heap *h, const char *text, char *why, size_t why_size,
                            struct kerberos_rules **out);
void kerberos_rules_drop(struct kerberos_rules *r);
/* Maps a Kerberos principal to a user's name, and writes the result to `to`. `realm` is this machine's realm.
 * Returns false if no rule applies, or if the result still contains a / or an @. The client must then be
 * refused. */
bool kerberos_rules_apply(const struct kerberos_rules *r, struct slice principal, struct slice realm,
                          struct bytes *to);
