#include "sql/serve/postgres/startup.hpp"

#include <ranges>

#include "sql/query/names.hpp"

namespace moldau::serve::postgres {
namespace {

/// From `-c name=value` and `--name=value`.
outcome<void> apply_startup_options(std::string_view text, settings& to) {
  for (const auto part : std::views::split(text, ' ')) {
    std::string_view word(part);
    if (word.starts_with("-c") || word.starts_with("--")) word.remove_prefix(2);
    const std::size_t equals = word.find('=');
    if (equals == std::string_view::npos) continue;
    if (auto done = to.set(sql::fold_case(word.substr(0, equals)), std::string(word.substr(equals + 1))); !done)
      return done;
  }
  return {};
}

}  // namespace

outcome<startup_request> parse_startup(std::string_view body) {
  using enum startup_request::purpose;
  body_reader in(body);
  const auto major = in.take<std::uint16_t>();
  const auto minor = in.take<std::uint16_t>();
  if (major == 1234 && minor == 5678) return startup_request{.kind = cancel, .key = in.take<std::uint64_t>()};
  if (major == 1234 && (minor == 5679 || minor == 5680)) return startup_request{.kind = minor == 5679 ? tls : kerberos};
  if (major != 3) return refuse(not_supported, "this port speaks version 3 of PostgreSQL's protocol");
  startup_request out{.needs_negotiation = minor > 0};
  for (std::string_view name = in.take_string(); !name.empty() && !in.has_failed(); name = in.take_string()) {
    const std::string value(in.take_string());
    outcome<void> done;
    if (name == "user") {
      out.user = value;
    } else if (name.starts_with("_pq_.")) {
      out.needs_negotiation = true;
      out.unknown_extensions.emplace_back(name);
    } else if (name == "options") {
      done = apply_startup_options(value, out.variables);
    } else if (name != "database" && name != "client_encoding") {
      // A client takes its encoding from the ParameterStatus.
      done = out.variables.set(sql::fold_case(name), value);
    }
    if (!done) return std::unexpected(done.error());
  }
  if (!in.is_complete()) return refuse(protocol_violation, "the startup message is malformed");

  return out;
}

}  // namespace moldau::serve::postgres
