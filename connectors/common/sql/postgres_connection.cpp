#include "common/sql/postgres_connection.hpp"

#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <map>
#include <utility>
#include <vector>

namespace moldau::connectors::sql {

namespace {

/// libpq knows sslrootcert=system only from version 16 on.
const char* system_authorities() {
  const char* const file = std::getenv("SSL_CERT_FILE");
  return file != nullptr && *file != '\0' ? file : "/etc/ssl/certs/ca-certificates.crt";
}

std::string first_line(std::string_view text) {
  return std::string(connect::detail::trim(text.substr(0, text.find('\n'))));
}

/// `poll`'s timeout for a number of seconds, of which 0 means none.
int poll_timeout_ms(std::int32_t seconds) {
  return seconds == 0 ? -1 : std::min(seconds, 2'000'000) * 1000;
}

/// False: the timeout has passed.
bool wait_for_socket(int socket, int events, int timeout_ms) {
  pollfd one{.fd = socket, .events = static_cast<short>(events), .revents = 0};
  while (true) {
    const int ready = poll(&one, 1, timeout_ms);
    if (ready >= 0 || errno != EINTR) return ready != 0;
  }
}

std::map<std::string, std::string> libpq_options(const access& to, const host_port& host, const char* server_type) {
  std::map<std::string, std::string> out = {{"host", host.host},
                                            {"port", std::to_string(host.port)},
                                            {"dbname", to.url.database.empty() ? to.user : to.url.database},
                                            {"user", to.user},
                                            {"password", to.password},
                                            {"target_session_attrs", server_type},
                                            // Notice a vanished server within minutes, even without socketTimeout.
                                            {"keepalives_idle", "60"},
                                            {"keepalives_interval", "10"},
                                            {"client_encoding", "UTF8"},
                                            {"application_name", "moldau connect"}};
  if (to.is_replication) out["replication"] = "database";
  if (to.url.parameter("ssl") == "true") {
    out["sslmode"] = to.url.parameter("sslfactory").ends_with("NonValidatingFactory") ? "require" : "verify-full";
  }
  if (to.url.parameter("ssl") == "require") out["sslmode"] = "require";
  constexpr std::pair<const char*, const char*> libpq_names[] = {{"sslmode", "sslmode"},
                                                                 {"sslcert", "sslcert"},
                                                                 {"sslkey", "sslkey"},
                                                                 {"sslrootcert", "sslrootcert"},
                                                                 {"sslpassword", "sslpassword"},
                                                                 {"channelBinding", "channel_binding"},
                                                                 {"gssEncMode", "gssencmode"},
                                                                 {"kerberosServerName", "krbsrvname"},
                                                                 {"ApplicationName", "application_name"},
                                                                 {"options", "options"}};
  for (const auto& [java_name, libpq_name] : libpq_names) {
    if (to.url.parameters.contains(java_name)) out[libpq_name] = to.url.parameter(java_name);
  }
  if (to.url.parameter("sslfactory").ends_with("DefaultJavaSSLFactory")) {
    out.try_emplace("sslrootcert", system_authorities());
    // This factory always checks the certificate. With "require", libpq wouldn't if the file were missing.
    if (const auto mode = out.find("sslmode"); mode != out.end() && mode->second == "require")
      mode->second = "verify-ca";
  }
  // pgJDBC's "allow" never begins with GSSAPI encryption, and libpq has no such mode.
  if (to.url.parameter("gssEncMode") == "allow") out["gssencmode"] = "disable";
  return out;
}

}  // namespace

const postgres_functions& pq() {
  static const postgres_functions all;
  return all;
}

result<postgres_connection> postgres_connection::open(const access& to) {
  MOLDAU_TRY(pq().library.check());
  const std::string wanted = lower_case(to.url.parameter("targetServerType", "any"));
  std::vector<const char*> server_types;
  if (wanted.ends_with("primary") || wanted == "master") server_types.push_back("read-write");
  if (wanted.ends_with("secondary") || wanted.ends_with("slave")) server_types.push_back("read-only");
  if (wanted == "any" || wanted.starts_with("prefer")) server_types.push_back("any");
  result<postgres_connection> out = fail(connection_lost, "PostgreSQL: the URL names no host");
  for (const char* const server_type : server_types) {
    for (const host_port& host : to.url.hosts) {
      out = open_host(to, host, server_type);
      if (out || !out.error().retriable()) return out;
    }
  }
  return out;
}

result<postgres_connection> postgres_connection::open_host(const access& to, const host_port& host,
                                                           const char* server_type) {
  const auto options = libpq_options(to, host, server_type);
  std::vector<const char*> keys;
  std::vector<const char*> texts;
  for (const auto& [name, text] : options) {
    keys.push_back(name.c_str());
    texts.push_back(text.c_str());
  }
  keys.push_back(nullptr);
  texts.push_back(nullptr);
  postgres_connection out;
  out.handle_.reset(pq().connectStartParams(keys.data(), texts.data(), 0));
  PGconn* const made = out.handle();
  if (made == nullptr) return fail(connection_lost, "PostgreSQL: out of memory");
  // Only the verbose message of a failed login has its SQLSTATE.
  pq().setErrorVerbosity(made, PQERRORS_VERBOSE);
  std::int32_t timeout_s = to.url.number("connectTimeout", 10);
  if (const std::int32_t login_s = to.url.number("loginTimeout", 0); login_s > 0) {
    timeout_s = timeout_s == 0 ? login_s : std::min(timeout_s, login_s);
  }
  auto state = pq().status(made) == CONNECTION_BAD ? PGRES_POLLING_FAILED : PGRES_POLLING_WRITING;
  while (state == PGRES_POLLING_READING || state == PGRES_POLLING_WRITING) {
    if (!wait_for_socket(pq().socket(made), state == PGRES_POLLING_READING ? POLLIN : POLLOUT,
                         poll_timeout_ms(timeout_s))) {
      return fail(connection_lost, "PostgreSQL: connecting to " + host.host + " timed out");
    }
    state = pq().connectPoll(made);
  }
  if (state != PGRES_POLLING_OK) {
    const std::string_view message = pq().errorMessage(made);
    // Retrying can't mend a refused login, a missing database or a missing right.
    const bool is_final = pq().connectionNeedsPassword(made) != 0 || message.contains(" 28P01: ") ||
                          message.contains(" 28000: ") || message.contains(" 3D000: ") || message.contains(" 42501: ");
    // With several addresses or TLS attempts, each line has one reason.
    std::string reasons;
    for (std::string_view rest = message; !rest.empty();) {
      const std::string_view line = rest.substr(0, rest.find('\n'));
      rest.remove_prefix(std::min(rest.size(), line.size() + 1));
      if (!line.starts_with("LOCATION:") && !line.starts_with('\t'))
        reasons += (reasons.empty() ? "" : "; ") + std::string(line);
    }
    return fail(is_final ? not_possible : connection_lost, "PostgreSQL: " + reasons);
  }
  pq().setErrorVerbosity(made, PQERRORS_DEFAULT);
  pq().setNoticeProcessor(made, [](void*, const char*) {}, nullptr);
  if (pq().setnonblocking(made, 1) != 0) return out.last_error();
  out.timeout_ms_ = poll_timeout_ms(to.url.number("socketTimeout", 0));
  return out;
}

postgres_result postgres_connection::next_result() {
  PGconn* const from = handle();
  // The rest of a large TLS record may wait in the TLS library, where poll can't see it. Two more reads fetch it.
  constexpr int short_waits = 2;
  for (int quiet = 0;;) {
    const bool has_unsent = pq().flush(from) == 1;
    if (pq().isBusy(from) == 0 || pq().status(from) != CONNECTION_OK) break;
    if (wait_for_socket(pq().socket(from), POLLIN | (has_unsent ? POLLOUT : 0),
                        quiet < short_waits ? 2 : timeout_ms_)) {
      quiet = 0;
    } else if (++quiet > short_waits) {
      // libpq then finds the connection closed, and fails all pending requests.
      has_timed_out_ = true;
      shutdown(pq().socket(from), SHUT_RDWR);
    }
    if (pq().consumeInput(from) == 0) break;
  }
  return postgres_result(pq().getResult(from));
}

result<postgres_result> postgres_connection::finish_request() {
  postgres_result last;
  result<void> failure;
  while (postgres_result got = next_result()) {
    const ExecStatusType status = pq().resultStatus(got.get());
    if (status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK && failure) failure = last_error(got.get());
    last = std::move(got);
    if (pq().status(handle()) != CONNECTION_OK) break;
  }
  MOLDAU_TRY(failure);
  if (!last) return last_error();
  return last;
}

std::unexpected<error> postgres_connection::last_error(const PGresult* why) const {
  if (has_timed_out_) return fail(connection_lost, "PostgreSQL: no response within socketTimeout");
  const char* const field = why == nullptr ? nullptr : pq().resultErrorField(why, PG_DIAG_SQLSTATE);
  const std::string_view state = field != nullptr ? field : "";
  std::string message = first_line(pq().errorMessage(handle()));
  if (const char* const words = why == nullptr ? nullptr : pq().resultErrorField(why, PG_DIAG_MESSAGE_PRIMARY)) {
    message = words;
    if (const char* const more = pq().resultErrorField(why, PG_DIAG_MESSAGE_DETAIL)) message += ": " + first_line(more);
  }
  message = "PostgreSQL: " + message + (state.empty() ? "" : " (" + std::string(state) + ")");
  const auto is_any_of = [&](std::initializer_list<std::string_view> classes) {
    return std::ranges::any_of(classes, [&](std::string_view one) { return state.starts_with(one); });
  };
  // https://www.postgresql.org/docs/15/errcodes-appendix.html. 25006 (read-only) follows a failover.
  if (pq().status(handle()) != CONNECTION_OK || is_any_of({"08", "57P", "53300", "25006", "25P03"})) {
    return fail(connection_lost, message);
  }
  // Deadlocks, locks, a full disk, timeouts and I/O errors.
  if (is_any_of({"40", "55P03", "55006", "53", "57014", "58"})) return fail(database_busy, message);
  // Bad data, constraints, a view's CHECK OPTION, an oversized index entry, and RAISE in a trigger.
  if (is_any_of({"22", "23", "44", "54000", "P0"})) return fail(row_refused, message);
  if (is_any_of({"42P01", "42703", "3F000"})) return fail(table_changed, message);
  return fail(not_possible, message);
}

}  // namespace moldau::connectors::sql
