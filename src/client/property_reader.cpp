#include "client/property_reader.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>

#include "client/cluster/cluster.hpp"
#include "client/cluster/security.hpp"

namespace moldau::client {

/// Kafka's clients take values so: a blank at the end of a file's line mustn't make another group of "orders ".
property_reader::property_reader(const properties& from, client_kind kind) : from_(from), kind_(kind) {
  constexpr std::string_view blanks = " \t\r\n\f\v";
  for (auto& [name, value] : from_) {
    value.erase(value.find_last_not_of(blanks) + 1);
    value.erase(0, value.find_first_not_of(blanks));
  }
}

const std::string* property_reader::find(std::string_view name) {
  taken_.insert(name);
  const auto found = from_.find(name);
  return found == from_.end() ? nullptr : &found->second;
}

void property_reader::wrong(std::string_view name, std::string_view why) {
  const auto found = from_.find(name);
  mistakes_.push_back(found == from_.end() ? fmt::format("{}: {}", name, why)
                                           : fmt::format("{}={}: {}", name, found->second, why));
}

void property_reader::take(std::string_view name, std::string& into) {
  if (const auto* text = find(name)) into = *text;
}

void property_reader::take(std::string_view name, std::optional<std::string>& into) {
  if (const auto* text = find(name)) into = *text;
}

void property_reader::take(std::string_view name, std::vector<std::string>& into) {
  const auto* text = find(name);
  if (text == nullptr) return;
  into.clear();
  std::size_t from = 0;
  while (from <= text->size()) {
    const std::size_t to = std::min(text->find(',', from), text->size());
    std::string part = text->substr(from, to - from);
    part.erase(0, part.find_first_not_of(' '));
    part.erase(part.find_last_not_of(' ') + 1);
    if (!part.empty()) into.push_back(std::move(part));
    from = to + 1;
  }
}

void property_reader::take(std::string_view name, bool& into) {
  take(name, into, {{"true", true}, {"false", false}}, letters::any_case);
}

void property_reader::take(std::string_view name, std::int64_t& into, std::int64_t least, std::int64_t most) {
  const auto* text = find(name);
  if (text == nullptr) return;
  std::int64_t value = 0;
  const auto [end, code] = std::from_chars(text->data(), text->data() + text->size(), value);
  if (code != std::errc() || end != text->data() + text->size()) return wrong(name, "must be a whole number");
  if (value < least || value > most) {
    return wrong(name, most == INT64_MAX ? fmt::format("must be {} or more", least)
                                         : fmt::format("must be from {} to {}", least, most));
  }
  into = value;
}

void property_reader::take(std::string_view name, std::int32_t& into, std::int32_t least, std::int32_t most) {
  std::int64_t value = into;
  take(name, value, least, most);
  into = static_cast<std::int32_t>(value);
}

void property_reader::take(std::string_view name, std::size_t& into) {
  auto value = static_cast<std::int64_t>(into);
  take(name, value, 0);
  into = static_cast<std::size_t>(value);
}

void property_reader::take(std::string_view name, double& into, double least, double most) {
  const auto* text = find(name);
  if (text == nullptr) return;
  double value = 0;
  const auto [end, code] = std::from_chars(text->data(), text->data() + text->size(), value);
  if (code != std::errc() || end != text->data() + text->size()) return wrong(name, "must be a number");
  if (!(value >= least && value <= most)) return wrong(name, fmt::format("must be from {} to {}", least, most));
  into = value;
}

client_options property_reader::common() {
  client_options out;
  take("bootstrap.servers", out.bootstrap_servers);
  for (const std::string& server : out.bootstrap_servers) {
    if (const auto parsed = parse_server(server); !parsed) {
      mistakes_.push_back(fmt::format("bootstrap.servers: {}", parsed.error().message));
    }
  }
  take("client.id", out.client_id);
  take("request.timeout.ms", out.request_timeout_ms, 1, INT32_MAX);
  take("default.api.timeout.ms", out.api_timeout_ms, 1, INT32_MAX);
  take("retry.backoff.ms", out.retry_backoff_ms, 0);
  take("retry.backoff.max.ms", out.retry_backoff_max_ms, 0);
  take("socket.connection.setup.timeout.ms", out.connect_timeout_ms, 1);
  take("socket.connection.setup.timeout.max.ms", out.connect_timeout_max_ms, 1);
  take("reconnect.backoff.ms", out.reconnect_backoff_ms, 0);
  take("reconnect.backoff.max.ms", out.reconnect_backoff_max_ms, 0);
  take("connections.max.idle.ms", out.connections_idle_max_ms, -1);
  take("send.buffer.bytes", out.send_buffer_bytes, -1);
  take("receive.buffer.bytes", out.receive_buffer_bytes, -1);
  take("metadata.max.age.ms", out.metadata_max_age_ms, 0);
  take<client::metadata_recovery>("metadata.recovery.strategy", out.metadata_recovery,
                                  {{"none", metadata_recovery::none}, {"rebootstrap", metadata_recovery::rebootstrap}},
                                  letters::any_case);
  take("metadata.recovery.rebootstrap.trigger.ms", out.rebootstrap_trigger_ms, 0);
  take("statistics.interval.ms", out.statistics_interval_ms, 0);
  // All addresses of a name are tried, which is Kafka's default; the other form serves Kerberos alone.
  if (const auto* lookup = find("client.dns.lookup"); lookup != nullptr && *lookup != "use_all_dns_ips") {
    wrong("client.dns.lookup", *lookup == "resolve_canonical_bootstrap_servers_only"
                                   ? "isn't built yet: every address that a name has is tried (use_all_dns_ips)"
                                   : "must be use_all_dns_ips");
  }
  take_security(out.security);
  return out;
}

/// Values may be secrets, so they never go through `wrong`, which prints them.
void property_reader::take_security(security_options& into) {
  take<security_protocol>("security.protocol", into.protocol,
                          {{"PLAINTEXT", security_protocol::plaintext},
                           {"SSL", security_protocol::ssl},
                           {"SASL_PLAINTEXT", security_protocol::sasl_plaintext},
                           {"SASL_SSL", security_protocol::sasl_ssl}},
                          letters::any_case);
  for (const auto& [name, value] : from_) {
    if (is_security_setting(name)) into.properties[name] = value;
  }
  const auto used = check_security_properties(into);
  if (!used) mistakes_.push_back(used.error().message);
  for (const auto& [name, value] : from_) {
    if (used ? std::ranges::find(*used, name) != used->end() : is_security_setting(name)) taken_.insert(name);
  }
}

result<void> property_reader::finish(client_options& into) {
  for (const auto& [name, value] : from_) {
    if (taken_.contains(name)) continue;
    switch (standing_of(name, kind_)) {
      case property_standing::own:
        into.ignored_properties.push_back(name);
        break;
      case property_standing::of_another_client:
        break;
      case property_standing::unknown: {
        const std::string near = nearest_property(name);
        mistakes_.push_back(fmt::format("{}: there is no such property{}", name,
                                        near.empty() ? "" : fmt::format("; did you mean {}?", near)));
        break;
      }
    }
  }
  if (mistakes_.empty()) return {};
  return fail(errc::invalid_argument, fmt::format("{}", fmt::join(mistakes_, "\n")));
}

}  // namespace moldau::client
