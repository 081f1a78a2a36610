/* A service such as `weir sql server` sends requests on behalf of other users. This header says how the
 * service has the brokers charge those requests to those users, instead of to the service.
 *
 * The *payer* of a request is the user who is charged for it: the request uses that user's memory account
 * (base/fairness/account.h), quotas, and turns in the broker's fair queues. Usually the payer is the user who
 * has logged in. A service names another payer in its client id, or, for the schema registry, in an HTTP
 * header:
 *
 *     client.id=weir-for:alice
 *     Weir-For: User:alice;192.0.2.8        The address is that of alice, and may be empty
 *
 * A broker accepts another payer only from a logged-in user who may WRITE the topic PAYER_RIGHT_TOPIC, and
 * may DESCRIBE_CONFIGS of the cluster. Such a user can store a SQL query under any creator's name anyway.
 * From any other user, and on a Kafka broker, "weir-for:alice" is an ordinary client id. Of the requests that
 * a broker forwards to the controller, only CreateTopics can have another payer.
 *
 * A Produce request that exceeds the payer's producer_byte_rate gets a ThrottleTimeMs, but the broker doesn't
 * pause the connection. The service itself waits between two transactions instead, because a pause in the
 * middle of a transaction could make that transaction time out, again and again.
 *
 * Always: naming a payer grants no permission. If the HTTP header has an address, the request needs the
 *         permissions of both the service's user and the payer. */
#pragma once

#define PAYER_CLIENT_ID_PREFIX "weir-for:"
#define PAYER_HEADER           "Weir-For"
#define PAYER_RIGHT_TOPIC                                                                                    \
    "_weir-sql-" /* no topic has this name, but the ACLs for all SQL services match it */
