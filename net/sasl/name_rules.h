/* Rules that turn the name by which a client has authenticated into the name of its Kafka principal.
 *
 * ssl.principal.mapping.rules, for the name in a client's certificate:
 *
 *     RULE:^CN=(.*?),OU=admins.*$/$1/L, DEFAULT
 *
 * The first rule whose pattern matches the whole name is applied. A rule has a pattern, a replacement in which $1 is the
 * first group, and optionally L or U for lower or upper case. DEFAULT keeps the name as it is.
 *
 * sasl.kerberos.principal.to.local.rules, for Kerberos principals such as kafka/host@REALM:
 *
 *     RULE:[2:$1@$0](.*@EXAMPLE.COM)s/@[A-Z.]+//L, DEFAULT
 *
 * A rule applies to principals with that number of parts (here 2). It builds a name from the realm ($0) and the parts. If the
 * expression in parentheses matches all of that name, the rule applies, and s/// replaces in it once or, with g, everywhere.
 * DEFAULT takes the first part if the realm is that of this machine.
 *
 * Loop: any thread; rules never change. */
#pragma once
#include "base/err.h"
#include "base/mem.h"

struct name_rules;

/* NULL or "" is DEFAULT. E_INVALID_CONFIG. */
enum err name_rules_new(struct heap *h, const char *text, char *why, size_t why_size,
                        struct name_rules **out);
void name_rules_drop(struct name_rules *r);
/* False: no rule matches or one takes too much work, and the client must be refused. */
bool name_rules_apply(const struct name_rules *r, struct slice name, struct bytes *to);

struct kerberos_rules;

/* NULL or "" is DEFAULT. E_INVALID_CONFIG. */
enum err kerberos_rules_new(struct heap *h, const char *text, char *why, size_t why_size,
                            struct kerberos_rules **out);
void kerberos_rules_drop(struct kerberos_rules *r);
/* realm: of this machine. False: no rule applies, or the name still has a / or an @, and the client must be refused. */
bool kerberos_rules_apply(const struct kerberos_rules *r, struct slice principal, struct slice realm,
                          struct bytes *to);
