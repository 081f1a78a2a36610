/* Fetches the keys that verify OAUTHBEARER tokens from sasl.oauthbearer.jwks.endpoint.url, if that is an http: or https: URL.
 *
 *   struct token_keys   a listener's newest keys. Any loop reads them. They outlive a change of certificates.
 *   struct key_fetch    fetches them again and again. It belongs to the loop that accepts the listener's connections.
 *
 * When:   at the start; every sasl.oauthbearer.jwks.endpoint.refresh.ms; and within 10 seconds after a client has sent a token
 *         that none of the keys verifies, because new keys may have been published.
 * Memory: a response has at most 256 KiB. Between two fetches, only the keys stay in memory.
 * Errors: if a fetch fails, the old keys stay in use. Until the first keys arrive, every token is refused. */
#pragma once
#include "net/sasl/jwt.h"
#include "net/tls.h"

struct net;
struct token_keys;
struct key_fetch;

/* On the control loop or in the pool. Reads the listener's settings. As in Kafka, the listener's login module for OAUTHBEARER may have
 * ssl.truststore.location and similar options, to verify an https: server. Otherwise the authorities that the operating system
 * trusts are used. E_INVALID_CONFIG, or the error of a file. */
enum err token_keys_new(struct io *io, const struct security_settings *settings, const char *url, char *why,
                        size_t why_size, struct token_keys **out);
struct token_keys *token_keys_ref(struct token_keys *k); /* NULL is fine */
void token_keys_unref(struct token_keys *k);             /* NULL is fine */
/* The newest keys, valid until the current callback ends. NULL: none have arrived yet, or `k` is NULL. */
struct jwt_keys *token_keys_newest(const struct token_keys *k);

/* listener: its name, for log lines. These are called on the loop of `net`. */
struct key_fetch *key_fetch_start(struct net *net, struct token_keys *k, const char *listener);
/* Returns the fetch for new settings. With the same URL that is `f`, whose keys replace *k. Otherwise tokens are refused until the new
 * keys have arrived. `f` and *k may be NULL. */
struct key_fetch *key_fetch_renew(struct net *net, struct key_fetch *f, struct token_keys **k,
                                  const char *listener);
/* Frees `f`, at once or when its current work has ended; net_stop() waits for that. NULL is fine. */
void key_fetch_stop(struct key_fetch *f);
