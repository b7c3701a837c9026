#include "common/sql/url.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/sql/url_parameters.hpp"
#include "core/values/percent_encoding.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

/// A password behind a wrong separator would become a part of a name, and servers quote names in their errors.
bool hides_password(std::string_view text) {
  return lower_case(text).contains("password=");
}
constexpr const char* misplaced_password = "has a password in the wrong place: parameters follow ? and are joined by &";

result<void> read_parameters(std::string_view text, database_url& to) {
  bool follows_password = false;
  while (!text.empty()) {
    const std::string_view one = text.substr(0, text.find('&'));
    text.remove_prefix(std::min(text.size(), one.size() + 1));
    if (one.empty()) continue;
    const auto equals = one.find('=');
    const std::string name = values::percent_decode(one.substr(0, equals));
    const std::string given = equals == std::string_view::npos ? "" : values::percent_decode(one.substr(equals + 1));
    const bool is_password = lower_case(name).contains("password");
    if (!is_password && hides_password(given)) return fatal(misplaced_password);
    if (given.contains('\0')) return fatal("has a zero byte in a parameter");
    MOLDAU_TRY(add_parameter(to, name, given, follows_password));
    follows_password = follows_password || is_password;
  }
  return {};
}

std::optional<host_port> read_host(std::string_view text, int default_port) {
  host_port out{.host = {}, .port = default_port};
  std::string_view port;
  if (text.starts_with('[')) {
    const auto end = text.find(']');
    if (end == std::string_view::npos) return std::nullopt;
    out.host = text.substr(1, end - 1);
    port = text.substr(end + 1);
    if (!port.empty() && !port.starts_with(':')) return std::nullopt;
  } else {
    const auto colon = text.find(':');
    out.host = text.substr(0, colon);
    if (colon != std::string_view::npos) port = text.substr(colon);
  }
  if (out.host.find_first_of("()=;") != std::string::npos) return std::nullopt;
  if (out.host.empty()) out.host = "localhost";
  if (port.size() > 1) {
    const auto number = connect::detail::parse<std::uint16_t>(port.substr(1));
    if (!number || *number == 0) return std::nullopt;
    out.port = *number;
  }
  return out;
}

}  // namespace

result<database_url> parse_url(std::string_view text) {
  database_url out;
  std::string_view rest = connect::detail::trim(text);
  if (rest.starts_with("jdbc:")) rest.remove_prefix(5);
  const auto colon = rest.find(':');
  const std::string_view scheme = rest.substr(0, colon);
  rest = colon == std::string_view::npos ? "" : rest.substr(colon + 1);
  if (hides_password(rest.substr(0, rest.find('?')))) return fatal(misplaced_password);
  if (scheme == "sqlite") {
    const auto question = rest.find('?');
    out.database = rest.substr(0, question);
    if (question != std::string_view::npos) MOLDAU_TRY(read_parameters(rest.substr(question + 1), out));
    if (out.database.empty()) return fatal("names no file: jdbc:sqlite:/path/to/file.db");
    return out;
  }
  int default_port = 3306;
  if (scheme == "postgresql" || scheme == "postgres") {
    out.kind = database_kind::postgres;
    default_port = 5432;
  } else if (scheme == "mariadb" || scheme == "mysql") {
    out.kind = database_kind::mariadb;
    out.is_mysql = scheme == "mysql";
  } else {
    return fatal("must begin with jdbc:postgresql:, jdbc:mariadb:, jdbc:mysql: or jdbc:sqlite:");
  }
  const auto question = rest.find('?');
  if (question != std::string_view::npos) MOLDAU_TRY(read_parameters(rest.substr(question + 1), out));
  rest = rest.substr(0, question);
  if (const auto mode_end = rest.find("://"); !rest.starts_with("//") && mode_end != std::string_view::npos) {
    const std::string_view mode = rest.substr(0, mode_end);
    // Each of these may use any host, so trying them in order is one of its valid outcomes.
    if (mode != "sequential" && mode != "failover" && mode != "loadbalance") {
      return fatal("has an unsupported connection mode before its hosts");
    }
    rest.remove_prefix(mode_end + 1);
  }
  // Without hosts: jdbc:postgresql:database.
  if (!rest.starts_with("//")) {
    out.hosts.push_back({.host = "localhost", .port = default_port});
    out.database = values::percent_decode(rest.starts_with('/') ? rest.substr(1) : rest);
    return out;
  }
  rest.remove_prefix(2);
  const auto slash = rest.find('/');
  std::string_view hosts = rest.substr(0, slash);
  if (slash != std::string_view::npos) out.database = values::percent_decode(rest.substr(slash + 1));
  // The second case is a password with a slash in it.
  if (hosts.contains('@') || (rest.contains('@') && rest.find('/', rest.find('@')) != std::string_view::npos)) {
    return fatal("holds a user before the host, which these URLs don't have: use connection.user");
  }
  while (true) {
    const auto comma = hosts.find(',');
    const auto one = read_host(hosts.substr(0, comma), default_port);
    if (!one) return fatal("has a wrong host or port");
    out.hosts.push_back(*one);
    if (comma == std::string_view::npos) return out;
    hosts.remove_prefix(comma + 1);
  }
}

}  // namespace moldau::connectors::sql
