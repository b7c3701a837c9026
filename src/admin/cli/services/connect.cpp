#include "admin/cli/services/connect.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_http.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "connect/plain_trace.hpp"
#include "core/config/property_parser.hpp"
#include "core/values/percent_encoding.hpp"

namespace moldau::cli {

result<json> ask_worker(const context& in, const connector_arguments& told, const std::string& verb,
                        const std::string& target, const std::string& body) {
  if (!told.user.empty() && !told.user.contains(':'))
    return fail(errc::invalid_argument, "--user should be name:password");
  io::http_credentials credentials{.user = told.user};
  if (told.worker.starts_with("https:")) {
    MOLDAU_TRY_ASSIGN(credentials.tls, in.client_properties());
  }
  const auto response = io::http(told.worker, verb, target, body, in.timeout_ms, credentials);
  if (!response) {
    const error& why = response.error();
    if (why.code != errc::network_exception && why.code != errc::timed_out) return std::unexpected(why);
    // These codes would get the hint for a broker.
    return fail(errc::io_error, why.message + "\n  is a Connect worker running, and is --worker its address?");
  }
  const io::http_answer& answer = *response;
  if (answer.status == 401) {
    return fail(errc::sasl_authentication_failed,
                fmt::format("{} {}", told.worker,
                            told.user.empty() ? "needs a user name and password: give --user name:password"
                                              : "refused the user name or password"));
  }
  if (answer.status == 400 && answer.body.starts_with("This port needs TLS")) {
    return fail(errc::invalid_argument, fmt::format("{} needs TLS: write https://", told.worker));
  }
  json parsed = json::parse(answer.body, nullptr, false);
  if (answer.status / 100 == 2) return parsed.is_discarded() ? json() : parsed;
  if (parsed.is_object() && parsed.contains("message") && parsed["message"].is_string()) {
    return fail(answer.status == 404 ? errc::not_found : errc::invalid_argument, parsed["message"].get<std::string>());
  }
  return fail(errc::unknown_server_error, fmt::format("{} answered with status {}", told.worker, answer.status));
}

namespace {

std::string text_of(const json& of, const char* name) {
  return of.is_object() && of.contains(name) && of[name].is_string() ? of[name].get<std::string>() : "";
}

/// A state with the first line of what went wrong.
std::vector<std::string> status_row(std::string name, std::string part, const json& of) {
  const std::string trace = connect::plain_trace(text_of(of, "trace"));
  return {std::move(name), std::move(part), text_of(of, "state"), text_of(of, "worker_id"),
          trace.substr(0, trace.find('\n'))};
}

bool has_failed_or_stalled(const json& connector_status) {
  const auto is_bad = [](const json& part) {
    return text_of(part, "state") == "FAILED" || text_of(part, "trace").starts_with("Stalled:");
  };
  return connector_status.is_object() && (is_bad(connector_status.value("connector", json())) ||
                                          std::ranges::any_of(connector_status.value("tasks", json::array()), is_bad));
}

template <typename Body>
int for_each_name(const context& in, const connector_arguments& told, Body body) {
  int code = exit_ok;
  for (const std::string& name : told.names) {
    const result<json> done = body("/connectors/" + values::percent_encode(name));
    if (!done) {
      code = report(done.error(), name);
    } else if (in.output == output_form::json && !done->is_null()) {
      print_json(*done);
    }
  }
  return code;
}

/// The body of `PUT …/config`, and the connector's name.
result<std::pair<std::string, json>> read_connector(const connector_arguments& told) {
  MOLDAU_TRY_ASSIGN(std::string text, told.file == "-" ? io::read_input() : io::read_file(told.file));
  json config = json::object();
  std::string name;
  const auto first = text.find_first_not_of(" \t\r\n\xef\xbb\xbf");
  if (first != std::string::npos && text[first] == '{') {
    json given = json::parse(text.substr(first), nullptr, false);
    if (given.is_discarded()) return fail(errc::invalid_argument, fmt::format("{} isn't valid JSON", told.file));
    name = text_of(given, "name");
    config = given.contains("config") && given["config"].is_object() ? given["config"] : std::move(given);
  } else {
    const config::parsed_properties parsed = config::parse_properties(text);
    if (!parsed.mistakes.empty()) return fail(errc::invalid_argument, config::to_text(parsed.mistakes, told.file));
    for (const config::property_line& one : parsed.properties) config[one.key] = one.value;
    name = text_of(config, "name");
  }
  if (told.name) {
    name = *told.name;
    config.erase("name");
  }
  if (name.empty()) return fail(errc::invalid_argument, fmt::format("{} has no 'name'; say --name", told.file));
  return std::pair(std::move(name), std::move(config));
}

}  // namespace

int connect_list(const context& in, const connector_arguments& told) {
  const auto names = ask_worker(in, told, "GET", "/connectors");
  if (!names) return report(names.error());
  if (in.output == output_form::json) {
    print_json(*names);
    return exit_ok;
  }
  std::string out;
  for (const json& one : *names) out += printable(one.is_string() ? one.get<std::string>() : one.dump()) + "\n";
  const auto written = io::write_out(out);
  return written ? exit_ok : report(written.error());
}

int connect_status(const context& in, const connector_arguments& told) {
  const auto all = ask_worker(in, told, "GET", "/connectors?expand=status");
  if (!all) return report(all.error());
  json chosen = json::object();
  for (const auto& [name, one] : all->items()) {
    if (told.names.empty()) chosen[name] = one.value("status", json());
  }
  for (const std::string& name : told.names) {
    if (!all->contains(name)) return report({errc::not_found, fmt::format("there is no connector '{}'", name)});
    chosen[name] = (*all)[name].value("status", json());
  }
  const int code = told.is_strict && std::ranges::any_of(chosen, has_failed_or_stalled) ? exit_failed : exit_ok;
  if (in.output == output_form::json) {
    print_json(chosen);
    return code;
  }
  table rows({"CONNECTOR", "TASK", "STATE", "WORKER", "ERROR"});
  for (const auto& [name, one] : chosen.items()) {
    if (!one.is_object()) continue;
    rows.add(status_row(name, "", one.value("connector", json())));
    for (const json& task : one.value("tasks", json::array())) {
      rows.add(status_row(name, task.value("id", json()).dump(), task));
    }
  }
  const auto written = io::write_out(rows.to_text());
  return written ? code : report(written.error());
}

int connect_create(const context& in, const connector_arguments& told) {
  const auto connector = read_connector(told);
  if (!connector) return report(connector.error());
  const auto& [name, config] = *connector;
  auto made =
      ask_worker(in, told, "PUT", fmt::format("/connectors/{}/config?warnings=true", values::percent_encode(name)),
                 to_line(config));
  if (!made) return report(made.error());
  if (made->contains("warnings")) {
    for (const json& one : made->at("warnings")) {
      if (one.is_string()) io::tell(fmt::format("moldau: warning: {}\n", printable(one.get<std::string>())));
    }
    made->erase("warnings");
  }
  if (in.output == output_form::json) print_json(*made);
  return exit_ok;
}

int connect_restart(const context& in, const connector_arguments& told) {
  const std::string how = fmt::format("/restart?includeTasks={}&onlyFailed={}", told.include_tasks, told.only_failed);
  return for_each_name(in, told, [&](const std::string& path) -> result<json> {
    // Kafka's call would leave a failed task failed, although that is the usual reason for a restart.
    if (!told.include_tasks && !told.only_failed) {
      MOLDAU_TRY(ask_worker(in, told, "POST", path + "/restart?includeTasks=true&onlyFailed=true"));
    }
    return ask_worker(in, told, "POST", path + how);
  });
}

int connect_delete(const context& in, const connector_arguments& told) {
  return for_each_name(in, told, [&](const std::string& path) { return ask_worker(in, told, "DELETE", path); });
}

int connect_steer(const context& in, const connector_arguments& told, const std::string& what) {
  return for_each_name(in, told,
                       [&](const std::string& path) { return ask_worker(in, told, "PUT", path + "/" + what); });
}

}  // namespace moldau::cli
