#pragma once

#include <charconv>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"

/// A moldau node's description of itself, in a tagged field of DescribeCluster. Other nodes ignore that field.
namespace moldau::wire {

/// Holds a `node_query` in the request, and a `node_report` in the response.
inline constexpr std::uint32_t node_report_tag = 0x6d6f6c;

/// Lists of strings, each written as its length, a colon and its bytes. A later release may append to any list.
namespace report_fields {

[[nodiscard]] inline std::string join(const std::vector<std::string>& fields) {
  std::string out;
  for (const std::string& one : fields) out += std::to_string(one.size()) + ':' + one;
  return out;
}

/// Removes the first field from `list`. At its end, and after a malformed field, the results are empty.
[[nodiscard]] inline std::string_view take(std::string_view& list) {
  std::size_t size = 0;
  const auto [end, code] = std::from_chars(list.data(), list.data() + list.size(), size);
  list.remove_prefix(static_cast<std::size_t>(end - list.data()));
  if (code != std::errc() || !list.starts_with(':') || size >= list.size()) return list = {};
  const std::string_view out = list.substr(1, size);
  list.remove_prefix(size + 1);
  return out;
}

template <typename Number = std::int64_t>
[[nodiscard]] Number take_number(std::string_view& list) {
  const std::string_view text = take(list);
  Number out = 0;
  std::from_chars(text.data(), text.data() + text.size(), out);
  return out;
}

}  // namespace report_fields

struct node_query {
  /// The receiver, or a controller that the receiver asks in turn, because clients can't reach controllers.
  broker_id node = no_broker;
  bool with_clients = false;
  /// Asks only for the recent rebalances of the groups that the user may describe: of `group`, or else of all.
  bool only_rebalances = false;
  std::string group = {};

  [[nodiscard]] std::string encode() const {
    return report_fields::join(
        {std::to_string(node.value()), with_clients ? "1" : "0", only_rebalances ? "1" : "0", group});
  }
  [[nodiscard]] static node_query decode(std::string_view list) {
    return {broker_id(report_fields::take_number<std::int32_t>(list)), report_fields::take(list) == "1",
            report_fields::take(list) == "1", std::string(report_fields::take(list))};
  }
};

struct client_identity {
  std::string principal;
  std::string client_id;
  std::string address;
  std::string software;

  friend auto operator<=>(const client_identity&, const client_identity&) = default;
};

/// Ordered by the rate of writes first.
struct client_traffic {
  std::int64_t written_bytes_per_second = 0;
  std::int64_t read_bytes_per_second = 0;
  std::int64_t connections = 0;
  /// The pauses that quotas impose, summed over the connections.
  std::int64_t throttled_ms_per_second = 0;

  void add(const client_traffic& other) {
    written_bytes_per_second += other.written_bytes_per_second;
    read_bytes_per_second += other.read_bytes_per_second;
    connections += other.connections;
    throttled_ms_per_second += other.throttled_ms_per_second;
  }
  friend auto operator<=>(const client_traffic&, const client_traffic&) = default;
};

/// Also of connections that have closed. Ordered by the rate of writes first.
struct user_traffic {
  std::int64_t written_bytes_per_second = 0;
  std::int64_t read_bytes_per_second = 0;
  std::int64_t requests_per_minute = 0;
  std::int64_t throttled_ms_per_second = 0;
  std::int64_t producer_ids_per_minute = 0;

  void add(const user_traffic& other) {
    written_bytes_per_second += other.written_bytes_per_second;
    read_bytes_per_second += other.read_bytes_per_second;
    requests_per_minute += other.requests_per_minute;
    throttled_ms_per_second += other.throttled_ms_per_second;
    producer_ids_per_minute += other.producer_ids_per_minute;
  }
  friend auto operator<=>(const user_traffic&, const user_traffic&) = default;
};

struct rebalance_report {
  struct cause {
    std::int64_t age_ms = 0;
    /// Empty if no single member caused it.
    std::string member_id;
    std::string client_id;
    std::string host;
    /// As in the metrics' label, and in words.
    std::string reason;
    std::string text;
  };

  /// Within `window_minutes`.
  std::int64_t count = 0;
  std::int64_t window_minutes = 0;
  bool keeps_rebalancing = false;
  /// The latest few, the newest first. If a member keeps dropping out, its latest departure comes before them.
  std::vector<cause> causes = {};

  [[nodiscard]] std::string encode() const {
    using report_fields::join;
    std::vector<std::string> rows;
    for (const cause& one : causes)
      rows.push_back(join({std::to_string(one.age_ms), one.member_id, one.client_id, one.host, one.reason, one.text}));
    return join({std::to_string(count), std::to_string(window_minutes), keeps_rebalancing ? "1" : "0", join(rows)});
  }

  [[nodiscard]] static rebalance_report decode(std::string_view list) {
    using report_fields::take;
    using report_fields::take_number;
    rebalance_report out{take_number(list), take_number(list), take(list) == "1"};
    for (std::string_view rest = take(list); !rest.empty();) {
      std::string_view row = take(rest);
      const auto take_text = [&] { return std::string(take(row)); };
      out.causes.push_back({take_number(row), take_text(), take_text(), take_text(), take_text(), take_text()});
    }
    return out;
  }
};

struct node_report {
  std::string release;
  /// Sentences about risks, which don't name the node.
  std::vector<std::string> warnings;
  /// Settings that should be equal on all nodes that have them. Empty if the user may not read the configuration.
  std::map<std::string, std::string> security;
  std::map<client_identity, client_traffic> clients;
  /// The least busy clients are left out of a long list.
  std::int64_t omitted_clients = 0;
  /// By the user's name.
  std::map<std::string, user_traffic> users;
  /// By group.
  std::map<std::string, rebalance_report> rebalances;

  [[nodiscard]] std::string encode() const {
    using report_fields::join;
    std::string settings;
    for (const auto& [name, value] : security) settings += join({name, value});
    std::vector<std::string> rows;
    for (const auto& [who, traffic] : clients) {
      rows.push_back(
          join({who.principal, who.client_id, who.address, who.software,
                std::to_string(traffic.written_bytes_per_second), std::to_string(traffic.read_bytes_per_second),
                std::to_string(traffic.connections), std::to_string(traffic.throttled_ms_per_second)}));
    }
    std::vector<std::string> user_rows;
    for (const auto& [name, one] : users) {
      user_rows.push_back(
          join({name, std::to_string(one.written_bytes_per_second), std::to_string(one.read_bytes_per_second),
                std::to_string(one.requests_per_minute), std::to_string(one.throttled_ms_per_second),
                std::to_string(one.producer_ids_per_minute)}));
    }
    std::string groups;
    for (const auto& [group, one] : rebalances) groups += join({group, one.encode()});
    return join(
        {release, join(warnings), settings, join(rows), std::to_string(omitted_clients), join(user_rows), groups});
  }

  [[nodiscard]] static node_report decode(std::string_view list) {
    using report_fields::take;
    using report_fields::take_number;
    const auto take_text = [](std::string_view& from) { return std::string(take(from)); };
    node_report out;
    out.release = take(list);
    for (std::string_view rest = take(list); !rest.empty();) out.warnings.push_back(take_text(rest));
    for (std::string_view rest = take(list); !rest.empty();) {
      const std::string name = take_text(rest);
      out.security[name] = take(rest);
    }
    for (std::string_view rest = take(list); !rest.empty();) {
      std::string_view row = take(rest);
      const client_identity who{take_text(row), take_text(row), take_text(row), take_text(row)};
      out.clients[who] = {take_number(row), take_number(row), take_number(row), take_number(row)};
    }
    out.omitted_clients = take_number(list);
    for (std::string_view rest = take(list); !rest.empty();) {
      std::string_view row = take(rest);
      const std::string name = take_text(row);
      out.users[name] = {take_number(row), take_number(row), take_number(row), take_number(row), take_number(row)};
    }
    for (std::string_view rest = take(list); !rest.empty();) {
      const std::string group = take_text(rest);
      out.rebalances[group] = rebalance_report::decode(take(rest));
    }
    return out;
  }
};

/// Finds a `node_query` or a `node_report` in a message's `unknown_tags`.
template <typename Content, typename Tags>
[[nodiscard]] std::optional<Content> find_node_field(const Tags& tags) {
  for (const auto& field : tags) {
    if (field.tag == node_report_tag) return Content::decode(as_text(field.data));
  }
  return std::nullopt;
}

}  // namespace moldau::wire
