/* How a service that works for other users, such as `weir sql server`, has the brokers charge that work to them.
 *
 * The payer of a request is the user whose account (base/fairness/account.h), quotas and turns it uses. Usually that is the user who has
 * logged in. A service names another payer in its client id, or for the schema registry in a header:
 *
 *     client.id=weir-for:alice
 *     Weir-For: User:alice;192.0.2.8        The address is that of alice, and may be empty
 *
 * A broker accepts the name from a user who has logged in, and who may WRITE the topic PAYER_RIGHT_TOPIC and DESCRIBE_CONFIGS of the
 * cluster. That user can store a SQL query under any creator's name anyway. For any other user, and for Kafka, it is just a client id.
 * Of the requests that a broker forwards to the controller, only CreateTopics can have another payer.
 *
 * A Produce request beyond the payer's producer_byte_rate gets its ThrottleTimeMs, but its connection isn't paused. The service waits
 * between two transactions instead, because a pause in the middle of one could make it time out, again and again.
 *
 * Always: naming a payer gives no right. With an address in the header, a request needs the rights of both users */
#pragma once

#define PAYER_CLIENT_ID_PREFIX "weir-for:"
#define PAYER_HEADER           "Weir-For"
#define PAYER_RIGHT_TOPIC                                                                                    \
    "_weir-sql-" /* no topic has this name, but the ACLs for all SQL services match it */
