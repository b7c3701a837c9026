#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <sstream>

#include "client/known_properties.hpp"
#include "moldau/client/consumer.hpp"
#include "moldau/client/producer.hpp"

namespace moldau::client {
namespace {

// Kafka 4.3's properties, a line each: name and default (`null` and nothing: none). In front stands what the default
// comes to here: the same as saying nothing, `!` something else (which the field's comment gives the reason for), or
// `-` nothing, since the property has no meaning here.

constexpr const char* of_producers = R"(
  acks all
  batch.size 16384
  buffer.memory 33554432
  client.dns.lookup use_all_dns_ips
! client.id
  compression.gzip.level -1
  compression.lz4.level 9
  compression.type none
  compression.zstd.level 3
- config.providers
  connections.max.idle.ms 540000
  delivery.timeout.ms 120000
  enable.idempotence true
- enable.metrics.push true
- interceptor.classes
- key.serializer
  linger.ms 5
  max.block.ms 60000
  max.in.flight.requests.per.connection 5
  max.request.size 1048576
  metadata.max.age.ms 300000
- metadata.max.idle.ms 300000
  metadata.recovery.rebootstrap.trigger.ms 300000
  metadata.recovery.strategy rebootstrap
- metric.reporters org.apache.kafka.common.metrics.JmxReporter
- metrics.num.samples 2
- metrics.recording.level INFO
- metrics.sample.window.ms 30000
  partitioner.adaptive.partitioning.enable true
  partitioner.availability.timeout.ms 0
  partitioner.class null
  partitioner.ignore.keys false
! receive.buffer.bytes 32768
  reconnect.backoff.max.ms 1000
  reconnect.backoff.ms 50
  request.timeout.ms 30000
  retries 2147483647
  retry.backoff.max.ms 1000
  retry.backoff.ms 100
  security.protocol PLAINTEXT
  security.providers null
! send.buffer.bytes 131072
  socket.connection.setup.timeout.max.ms 30000
  socket.connection.setup.timeout.ms 10000
  transaction.timeout.ms 60000
  transaction.two.phase.commit.enable false
  transactional.id null
- value.serializer
)";

constexpr const char* of_consumers = R"(
  allow.auto.create.topics true
  auto.commit.interval.ms 5000
! auto.offset.reset latest
  check.crcs true
  client.dns.lookup use_all_dns_ips
! client.id
  client.rack
- config.providers
  connections.max.idle.ms 540000
  default.api.timeout.ms 60000
  enable.auto.commit true
- enable.metrics.push true
  exclude.internal.topics true
  fetch.max.bytes 52428800
  fetch.max.wait.ms 500
  fetch.min.bytes 1
  group.id null
  group.instance.id null
  group.protocol classic
  group.remote.assignor null
  heartbeat.interval.ms 3000
- interceptor.classes
! isolation.level read_uncommitted
- key.deserializer
  max.partition.fetch.bytes 1048576
  max.poll.interval.ms 300000
! max.poll.records 500
  metadata.max.age.ms 300000
  metadata.recovery.rebootstrap.trigger.ms 300000
  metadata.recovery.strategy rebootstrap
- metric.reporters org.apache.kafka.common.metrics.JmxReporter
- metrics.num.samples 2
- metrics.recording.level INFO
- metrics.sample.window.ms 30000
  partition.assignment.strategy org.apache.kafka.clients.consumer.RangeAssignor,org.apache.kafka.clients.consumer.CooperativeStickyAssignor
! receive.buffer.bytes 65536
  reconnect.backoff.max.ms 1000
  reconnect.backoff.ms 50
  request.timeout.ms 30000
  retry.backoff.max.ms 1000
  retry.backoff.ms 100
  security.protocol PLAINTEXT
  security.providers null
! send.buffer.bytes 131072
  session.timeout.ms 45000
- share.acknowledgement.mode implicit
- share.acquire.mode BATCH_OPTIMIZED
  socket.connection.setup.timeout.max.ms 30000
  socket.connection.setup.timeout.ms 10000
- value.deserializer
)";

constexpr const char* of_admins = R"(
- bootstrap.controllers
  client.dns.lookup use_all_dns_ips
! client.id
- config.providers
! connections.max.idle.ms 300000
  default.api.timeout.ms 60000
- enable.metrics.push false
  metadata.max.age.ms 300000
  metadata.recovery.rebootstrap.trigger.ms 300000
  metadata.recovery.strategy rebootstrap
- metric.reporters org.apache.kafka.common.metrics.JmxReporter
- metrics.num.samples 2
- metrics.recording.level INFO
- metrics.sample.window.ms 30000
! receive.buffer.bytes 65536
  reconnect.backoff.max.ms 1000
  reconnect.backoff.ms 50
  request.timeout.ms 30000
- retries 2147483647
  retry.backoff.max.ms 1000
  retry.backoff.ms 100
  security.protocol PLAINTEXT
  security.providers null
! send.buffer.bytes 131072
  socket.connection.setup.timeout.max.ms 30000
  socket.connection.setup.timeout.ms 10000
)";

/// The properties of TLS and SASL.
constexpr const char* of_security = R"(
sasl.client.callback.handler.class sasl.jaas.config sasl.kerberos.kinit.cmd
sasl.kerberos.min.time.before.relogin sasl.kerberos.service.name sasl.kerberos.ticket.renew.jitter
sasl.kerberos.ticket.renew.window.factor sasl.login.callback.handler.class sasl.login.class
sasl.login.connect.timeout.ms sasl.login.read.timeout.ms sasl.login.refresh.buffer.seconds
sasl.login.refresh.min.period.seconds sasl.login.refresh.window.factor sasl.login.refresh.window.jitter
sasl.login.retry.backoff.max.ms sasl.login.retry.backoff.ms sasl.mechanism
sasl.oauthbearer.assertion.algorithm sasl.oauthbearer.assertion.claim.aud
sasl.oauthbearer.assertion.claim.exp.seconds sasl.oauthbearer.assertion.claim.iss
sasl.oauthbearer.assertion.claim.jti.include sasl.oauthbearer.assertion.claim.nbf.seconds
sasl.oauthbearer.assertion.claim.sub sasl.oauthbearer.assertion.file
sasl.oauthbearer.assertion.private.key.file sasl.oauthbearer.assertion.private.key.passphrase
sasl.oauthbearer.assertion.template.file sasl.oauthbearer.client.credentials.client.id
sasl.oauthbearer.client.credentials.client.secret sasl.oauthbearer.clock.skew.seconds
sasl.oauthbearer.expected.audience sasl.oauthbearer.expected.issuer sasl.oauthbearer.header.urlencode
sasl.oauthbearer.jwks.endpoint.refresh.ms sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms
sasl.oauthbearer.jwks.endpoint.retry.backoff.ms sasl.oauthbearer.jwks.endpoint.url
sasl.oauthbearer.jwt.retriever.class sasl.oauthbearer.jwt.validator.class sasl.oauthbearer.scope
sasl.oauthbearer.scope.claim.name sasl.oauthbearer.sub.claim.name sasl.oauthbearer.token.endpoint.url
ssl.cipher.suites ssl.enabled.protocols ssl.endpoint.identification.algorithm ssl.engine.factory.class
ssl.key.password ssl.keymanager.algorithm ssl.keystore.certificate.chain ssl.keystore.key
ssl.keystore.location ssl.keystore.password ssl.keystore.type ssl.protocol ssl.provider
ssl.secure.random.implementation ssl.trustmanager.algorithm ssl.truststore.certificates
ssl.truststore.location ssl.truststore.password ssl.truststore.type
)";

std::string text_of(const client_options& of) {
  return fmt::format("{} {} {}",
                     std::tuple(of.client_id, of.request_timeout_ms, of.api_timeout_ms, of.retry_backoff_ms,
                                of.retry_backoff_max_ms, of.connect_timeout_ms, of.connect_timeout_max_ms),
                     std::tuple(of.reconnect_backoff_ms, of.reconnect_backoff_max_ms, of.connections_idle_max_ms,
                                of.send_buffer_bytes, of.receive_buffer_bytes, of.metadata_max_age_ms),
                     std::tuple(static_cast<int>(of.metadata_recovery), of.rebootstrap_trigger_ms));
}

std::string text_of(const producer_options& of) {
  return fmt::format("{} {} {} {}", text_of(of.client),
                     std::tuple(static_cast<int>(of.acks), of.idempotence, of.linger_ms, of.batch_bytes,
                                static_cast<int>(of.codec), of.codec_level.value_or(-1000)),
                     std::tuple(static_cast<int>(of.partitioner), of.adaptive_partitioning, of.availability_timeout_ms,
                                of.ignore_keys, of.request_bytes_max, of.buffer_memory_bytes),
                     std::tuple(static_cast<int>(of.when_full), of.max_block_ms, of.delivery_timeout_ms, of.retries,
                                of.in_flight_max, of.transactional_id.value_or(""), of.transaction_timeout_ms));
}

std::string text_of(const consumer_options& of) {
  std::string assignors;
  for (const auto& each : of.assignors) assignors += fmt::format("{} ", each->name());
  if (assignors.empty()) assignors = "range cooperative-sticky ";
  return fmt::format(
      "{} {} {} {}", text_of(of.client),
      std::tuple(assignors, static_cast<int>(of.offset_reset), of.auto_commit, of.auto_commit_interval_ms,
                 of.session_timeout_ms, of.heartbeat_interval_ms, of.max_poll_interval_ms),
      std::tuple(of.poll_records_max, of.fetch_min_bytes, of.fetch_max_wait_ms, of.fetch_max_bytes,
                 of.partition_fetch_max_bytes, of.prefetch_bytes_max),
      std::tuple(static_cast<int>(of.isolation), of.check_crcs, of.rack, of.allow_auto_create_topics,
                 of.exclude_internal_topics));
}

const client_options& common(const client_options& of) {
  return of;
}
template <typename Options>
const client_options& common(const Options& of) {
  return of.client;
}

/// The table again, with what each default comes to now.
template <typename Options>
std::string compared(const char* table) {
  const std::string without = text_of(Options::from_properties({{"bootstrap.servers", "a:1"}}).value());
  std::string out = "\n";
  std::istringstream lines(table);
  for (std::string line; std::getline(lines, line);) {
    if (line.empty()) continue;
    const std::size_t end = std::min(line.find(' ', 2), line.size());
    const std::string name = line.substr(2, end - 2);
    const std::string value = end < line.size() ? line.substr(end + 1) : "";
    properties given{{"bootstrap.servers", "a:1"}};
    if (value != "null") given[name] = value;
    const auto read = Options::from_properties(given);
    char mark = ' ';
    if (!read) {
      mark = '?';
    } else if (!common(*read).ignored_properties.empty()) {
      mark = '-';
    } else if (text_of(*read) != without) {
      mark = '!';
    }
    out += fmt::format("{} {}\n", mark, line.substr(2));
  }
  return out;
}

TEST(Defaults, OfProducersAreKafkas) {
  EXPECT_EQ(compared<producer_options>(of_producers), of_producers);
}
TEST(Defaults, OfConsumersAreKafkas) {
  EXPECT_EQ(compared<consumer_options>(of_consumers), of_consumers);
}
TEST(Defaults, OfAdminsAreKafkas) {
  EXPECT_EQ(compared<client_options>(of_admins), of_admins);
}

TEST(Defaults, AllNamesAreKnownToTheClientsThatHaveThem) {
  for (const auto& [kind, table] : {std::pair(client_kind::producer, of_producers),
                                    {client_kind::consumer, of_consumers},
                                    {client_kind::admin, of_admins}}) {
    std::istringstream lines(table);
    for (std::string line; std::getline(lines, line);) {
      if (!line.empty()) {
        EXPECT_EQ(standing_of(line.substr(2, line.find(' ', 2) - 2), kind), property_standing::own) << line;
      }
    }
    std::istringstream names(of_security);
    for (std::string name; names >> name;) EXPECT_EQ(standing_of(name, kind), property_standing::own) << name;
  }
}

}  // namespace
}  // namespace moldau::client
