#include "streams/runtime/services/client_settings.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <initializer_list>
#include <optional>
#include <ranges>
#include <set>
#include <utility>

#include "core/values/letter_case.hpp"

namespace moldau::streams {
namespace {

using client::client_options;

constexpr std::array<std::string_view, 6> client_prefixes{"producer.",         "consumer.",        "main.consumer.",
                                                          "restore.consumer.", "global.consumer.", "admin."};

/// Streams sets these itself. Kafka Streams warns and ignores them too.
constexpr std::array<std::string_view, 8> controlled_properties{
    "group.id",           "transactional.id",        "group.remote.assignor",         "group.protocol",
    "enable.auto.commit", "auto.commit.interval.ms", "partition.assignment.strategy", "allow.auto.create.topics"};

/// A broker is asked for all partitions at once: while it waits for one that has nothing new, others that have been
/// resumed wait too.
constexpr std::string_view usual_fetch_wait_ms = "100";
/// After a crash, readers of the results wait this long at most for the open transaction to end.
constexpr std::int32_t usual_transaction_timeout_ms = 10'000;
/// Until the group notices added partitions, keys that have moved reach the wrong stores.
constexpr std::int64_t usual_input_metadata_age_ms = 3'000;

bool has_client_prefix(std::string_view property) {
  return std::ranges::any_of(client_prefixes, [&](std::string_view prefix) { return property.starts_with(prefix); });
}

bool is_security_property(std::string_view property) {
  return property.starts_with("ssl.") || property.starts_with("sasl.") || property.starts_with("https.ca.") ||
         property.starts_with("enable.ssl.") || property.starts_with("enable.sasl.");
}

constexpr std::string_view protocol_property = "security.protocol";

std::optional<client::security_protocol> parse_security_protocol(std::string text) {
  text = values::upper_case(text);
  if (text == "PLAINTEXT") return client::security_protocol::plaintext;
  if (text == "SSL") return client::security_protocol::ssl;
  if (text == "SASL_PLAINTEXT") return client::security_protocol::sasl_plaintext;
  if (text == "SASL_SSL") return client::security_protocol::sasl_ssl;
  return std::nullopt;
}

template <auto field>
void copy_field(client_options& to, const client_options& from) {
  to.*field = from.*field;
}

/// The fields of `client_options` that may differ between the clients.
constexpr std::pair<std::string_view, void (*)(client_options&, const client_options&)> common_fields[] = {
    {"bootstrap.servers", copy_field<&client_options::bootstrap_servers>},
    {"client.id", copy_field<&client_options::client_id>},
    {"request.timeout.ms", copy_field<&client_options::request_timeout_ms>},
    {"default.api.timeout.ms", copy_field<&client_options::api_timeout_ms>},
    {"retry.backoff.ms", copy_field<&client_options::retry_backoff_ms>},
    {"retry.backoff.max.ms", copy_field<&client_options::retry_backoff_max_ms>},
    {"socket.connection.setup.timeout.ms", copy_field<&client_options::connect_timeout_ms>},
    {"socket.connection.setup.timeout.max.ms", copy_field<&client_options::connect_timeout_max_ms>},
    {"reconnect.backoff.ms", copy_field<&client_options::reconnect_backoff_ms>},
    {"reconnect.backoff.max.ms", copy_field<&client_options::reconnect_backoff_max_ms>},
    {"connections.max.idle.ms", copy_field<&client_options::connections_idle_max_ms>},
    {"send.buffer.bytes", copy_field<&client_options::send_buffer_bytes>},
    {"receive.buffer.bytes", copy_field<&client_options::receive_buffer_bytes>},
    {"metadata.max.age.ms", copy_field<&client_options::metadata_max_age_ms>},
    {"metadata.recovery.strategy", copy_field<&client_options::metadata_recovery>},
    {"metadata.recovery.rebootstrap.trigger.ms", copy_field<&client_options::rebootstrap_trigger_ms>},
    {"statistics.interval.ms", copy_field<&client_options::statistics_interval_ms>},
};

/// Makes the options of each client, and gathers the mistakes of all.
class settings_reader {
 public:
  explicit settings_reader(const application_options& options) : options_(options), given_(options.client_properties) {
    ignored_.insert(options.client.ignored_properties.begin(), options.client.ignored_properties.end());
    std::erase_if(given_, [&](const auto& each) { return !is_usable(each.first, each.second); });
  }

  /// Later prefixes win.
  [[nodiscard]] client::properties with_prefixes(std::initializer_list<std::string_view> prefixes) const {
    client::properties out = given_;
    std::erase_if(out, [](const auto& each) { return has_client_prefix(each.first); });
    for (const std::string_view prefix : prefixes) {
      for (const auto& [name, value] : given_) {
        if (name.starts_with(prefix)) out[name.substr(prefix.size())] = value;
      }
    }
    return out;
  }

  template <typename Options>
  [[nodiscard]] Options parse(client::properties from) {
    // One client's security properties are only complete together with the shared ones. They are checked when the
    // client is made.
    if (security_for(from).protocol != client::security_protocol::plaintext) {
      std::erase_if(
          from, [](const auto& each) { return is_security_property(each.first) || each.first == protocol_property; });
    }
    auto parsed = Options::from_properties(from);
    if (parsed) return *std::move(parsed);
    add_mistakes(parsed.error().message);
    return {};
  }

  /// The application's security options, with those of `from` laid over them.
  [[nodiscard]] client::security_options security_for(const client::properties& from) {
    client::security_options out = options_.client.security;
    for (const auto& [name, value] : from) {
      if (is_security_property(name)) out.properties[name] = value;
    }
    if (const auto given = from.find(protocol_property); given != from.end()) {
      const auto protocol = parse_security_protocol(given->second);
      if (protocol) out.protocol = *protocol;
      if (!protocol) {
        add_mistakes(fmt::format("security.protocol={}: must be one of PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL",
                                 given->second));
      }
    }
    return out;
  }

  /// The application's `client`, with the fields that `from` names taken from `parsed`.
  [[nodiscard]] client_options merge_common(const client_options& parsed, const client::properties& from) {
    ignored_.insert(parsed.ignored_properties.begin(), parsed.ignored_properties.end());
    client_options out = options_.client;
    out.ignored_properties.clear();
    out.security = security_for(from);
    for (const auto& [name, copy] : common_fields) {
      if (from.contains(name)) copy(out, parsed);
    }
    return out;
  }

  [[nodiscard]] client::consumer_options read_consumer(std::string_view prefix) {
    client::properties from = with_prefixes({"consumer.", prefix});
    from.try_emplace("fetch.max.wait.ms", usual_fetch_wait_ms);
    auto out = parse<client::consumer_options>(from);
    out.client = merge_common(out.client, from);
    out.auto_commit = false;
    out.allow_auto_create_topics = false;
    if (!from.contains("auto.offset.reset")) out.offset_reset = options_.offset_reset;
    if (options_.guarantee == guarantee::exactly_once) {
      if (from.contains("isolation.level") && out.isolation != client::isolation::read_committed) {
        add_mistakes(std::string("isolation.level must be read_committed with exactly_once_v2") + at_least_once_remedy);
      }
      out.isolation = client::isolation::read_committed;
    }
    return out;
  }

  void add_mistakes(std::string_view lines) {
    for (const auto line : std::views::split(lines, '\n')) {
      std::string text(line.begin(), line.end());
      if (std::ranges::find(mistakes_, text) == mistakes_.end()) mistakes_.push_back(std::move(text));
    }
  }
  [[nodiscard]] const std::vector<std::string>& mistakes() const { return mistakes_; }
  [[nodiscard]] const std::set<std::string>& ignored() const { return ignored_; }

 private:
  bool is_usable(const std::string& name, const std::string& value) {
    std::string_view bare = name;
    for (const std::string_view prefix : client_prefixes) {
      if (name.starts_with(prefix)) bare.remove_prefix(prefix.size());
    }
    const bool is_prefixed = bare.size() < name.size();
    const bool is_unacknowledged = bare == "acks" && value == "0";
    if (is_unacknowledged && is_prefixed) {
      add_mistakes(name + "=0: offsets are committed only for results that the brokers have acknowledged");
      return false;
    }
    if (!is_unacknowledged && std::ranges::find(controlled_properties, bare) == controlled_properties.end())
      return true;
    ignored_.insert(name);
    return false;
  }

  const application_options& options_;
  client::properties given_;
  std::vector<std::string> mistakes_;
  std::set<std::string> ignored_;
};

}  // namespace

bool is_shared_client_property(std::string_view property) {
  return is_security_property(property) || property.starts_with("security.") ||
         std::ranges::any_of(common_fields, [&](const auto& field) { return field.first == property; });
}

std::int64_t commit_interval_of(const application_options& options) {
  if (options.commit_interval_ms != default_commit_interval) return options.commit_interval_ms;
  return options.guarantee == guarantee::exactly_once ? 100 : 30'000;
}

client_settings client_settings::calling_back_on(executor* handlers) const {
  client_settings out = *this;
  for (client_options* each : {&out.producer.client, &out.main_consumer.client, &out.restore_consumer.client,
                               &out.global_consumer.client, &out.admin}) {
    each->handlers = handlers;
  }
  return out;
}

result<client_settings> settle_clients(const application_options& options) {
  settings_reader in(options);
  client_settings out;
  const client::properties of_producer = in.with_prefixes({"producer."});
  out.producer = in.parse<client::producer_options>(of_producer);
  out.producer.client = in.merge_common(out.producer.client, of_producer);
  if (options.guarantee == guarantee::exactly_once && !of_producer.contains("transaction.timeout.ms"))
    out.producer.transaction_timeout_ms = usual_transaction_timeout_ms;
  client::properties of_admin = in.with_prefixes({"admin."});
  // Only the producer counts its retries, so the plain property does have an effect.
  if (!options.client_properties.contains("admin.retries")) of_admin.erase("retries");
  out.admin = in.merge_common(in.parse<client_options>(of_admin), of_admin);
  out.main_consumer = in.read_consumer("main.consumer.");
  std::int64_t& metadata_age_ms = out.main_consumer.client.metadata_max_age_ms;
  out.topic_listing_interval_ms = metadata_age_ms;
  if (metadata_age_ms == client_options().metadata_max_age_ms &&
      !in.with_prefixes({"consumer.", "main.consumer."}).contains("metadata.max.age.ms")) {
    metadata_age_ms = usual_input_metadata_age_ms;
  }
  out.restore_consumer = in.read_consumer("restore.consumer.");
  out.restore_consumer.offset_reset = client::offset_reset::none;
  out.global_consumer = in.read_consumer("global.consumer.");
  out.global_consumer.offset_reset = client::offset_reset::earliest;
  out.restore_consumer.instance_id = out.global_consumer.instance_id = std::nullopt;
  if (!in.mistakes().empty()) return fail(errc::invalid_argument, fmt::format("{}", fmt::join(in.mistakes(), "\n")));
  out.ignored.assign(in.ignored().begin(), in.ignored().end());
  return out;
}

}  // namespace moldau::streams
