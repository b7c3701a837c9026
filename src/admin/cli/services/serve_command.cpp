#include "admin/cli/services/serve_command.hpp"

#include <fmt/format.h>
#include <sched.h>
#include <sys/resource.h>

#include <algorithm>
#include <cstdlib>

#include <CLI/CLI.hpp>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/services/console_login.hpp"
#include "admin/cli/text/timestamps.hpp"
#include "admin/cli/text/units.hpp"
#include "admin/operations/secrets.hpp"
#include "core/config/text.hpp"
#include "core/http/client.hpp"
#include "core/real_world/cgroup.hpp"
#include "core/real_world/cpu_quota.hpp"
#include "sql/serve/service.hpp"

namespace moldau::cli {
namespace {

result<std::optional<rt::endpoint>> read_serve_address(std::string_view option, const std::string& text) {
  if (text == "off") return std::nullopt;
  const auto url = http::parse_url(text.starts_with(':') ? "http://0.0.0.0" + text : "http://" + text);
  if (url && text.ends_with(fmt::format(":{}", url->server.port)) && url->target == "/") return url->server;
  return fail(errc::invalid_argument, fmt::format("{} should be HOST:PORT or off, not '{}'", option, text));
}

result<void> check_serve_sites(const serve_arguments& given) {
  for (const std::string& name : given.host_names) {
    if (name.empty() || name.find_first_of(":/*, ") != std::string::npos)
      return fail(errc::invalid_argument,
                  fmt::format("--allow-host takes one host name without a port, not '{}'", name));
  }
  for (const std::string& origin : given.origins) {
    if (!http::parse_url(origin) || std::ranges::count(origin, '/') != 2 || origin.contains('*')) {
      return fail(errc::invalid_argument,
                  fmt::format("--allow-origin takes an origin such as https://app.example, not '{}'", origin));
    }
  }
  return {};
}

result<sql::read_options> read_serve_clients(const context& in, client::properties given) {
  sql::read_options out{.holds_secrets = &operations::holds_connect_secrets, .wall_ms = io::wall_ms};
  if (given["client.id"] == "moldau-cli") given["client.id"] = "moldau-serve";
  MOLDAU_TRY_ASSIGN(out.consumer, client::consumer_options::from_properties(given));
  MOLDAU_TRY_ASSIGN(const client::properties of_registry, in.registry_properties());
  if (!of_registry.at("schema.registry.url").empty()) {
    MOLDAU_TRY_ASSIGN(out.registry, schema::registry_client::make(of_registry));
  }
  return out;
}

int count_query_threads() {
  constexpr int threads_max = 8;
  cpu_set_t allowed;
  const int count = ::sched_getaffinity(0, sizeof allowed, &allowed) == 0 ? CPU_COUNT(&allowed) : 1;
  return std::min({count, static_cast<int>(real_world::cpu_quota().value_or(threads_max)), threads_max});
}

result<serve::options> read_serve_options(const context& in, const serve_arguments& given) {
  if (in.output == output_form::json) return fail(errc::invalid_argument, "the service has no --output json");
  MOLDAU_TRY(check_serve_sites(given));
  const char* const temporary = std::getenv("TMPDIR");
  const std::int64_t limit_bytes = real_world::memory_limit().value_or(INT64_MAX);
  serve::options out{
      .host_names = given.host_names,
      .origins = given.origins,
      .memory_bytes = given.memory_bytes.value_or(std::min(std::int64_t{1} << 30U, limit_bytes / 4)),
      .data_folder = !given.data_folder.empty() ? given.data_folder
                     : temporary != nullptr     ? temporary
                                                : "/var/tmp",
      .query_memory_bytes = given.query_memory_bytes.value_or(std::min(std::int64_t{512} << 20U, limit_bytes / 10)),
      .query_timeout_ms = given.query_timeout_ms,
      .query_threads = count_query_threads(),
      .log = [](const std::string& line) { io::tell(fmt::format("{} {}\n", show_timestamp(io::wall_ms()), line)); }};
  MOLDAU_TRY_ASSIGN(out.http, read_serve_address("--http", given.http));
  MOLDAU_TRY_ASSIGN(out.postgres, read_serve_address("--postgres", given.postgres));
  if (!out.http && !out.postgres) return fail(errc::invalid_argument, "--http and --postgres can't both be off");
  if (!given.tls_file.empty()) {
    MOLDAU_TRY_ASSIGN(out.tls, read_server_tls(given.tls_file));
  }
  MOLDAU_TRY_ASSIGN(client::properties of_client, in.client_properties());
  MOLDAU_TRY_ASSIGN(out.reading, read_serve_clients(in, of_client));
  if (!given.has_login) return out;
  // Without SASL the cluster would check no password, and everybody would get in.
  if (!config::upper_case(of_client["security.protocol"]).starts_with("SASL_"))
    return fail(errc::invalid_argument, "--login needs security.protocol=SASL_SSL or SASL_PLAINTEXT");
  out.login_mechanisms = password_mechanisms(of_client);
  return out;
}

}  // namespace

void add_serve_options(CLI::App& to, serve_arguments& given) {
  const auto add_list = [&](const std::string& name, std::vector<std::string>& values, const std::string& help) {
    to.add_option(name, values, help)
        ->expected(1)
        ->allow_extra_args(false)
        ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll);
  };
  constexpr std::int64_t large = std::int64_t{1} << 50U;
  to.add_option("--http", given.http, "HOST:PORT for HTTP, or off")->capture_default_str();
  to.add_option("--postgres", given.postgres, "HOST:PORT for PostgreSQL's protocol, or off")->capture_default_str();
  to.add_flag("--login", given.has_login,
              "Ask for a Kafka user's password, and check that user's rights; an address other than loopback needs it");
  to.add_option("--tls", given.tls_file,
                "Encrypt both ports with the ssl.* properties of this file; an address other than loopback needs it");
  add_list("--allow-host", given.host_names, "A host name that HTTP clients reach the service by");
  add_list("--allow-origin", given.origins, "A site whose pages may call the service, such as https://app.example");
  to.add_option("--memory", given.memory_bytes,
                "The memory for all copies; by default 1G, or a quarter of a smaller container")
      ->transform(to_bytes_text)
      ->check(CLI::Range(std::int64_t{0}, large));
  to.add_option("--data", given.data_folder, "A folder for the rows beyond --memory; by default TMPDIR or /var/tmp");
  to.add_option("--query-memory", given.query_memory_bytes,
                "The memory for each of four queries at a time; by default 512M, or a tenth of a smaller container")
      ->transform(to_bytes_text)
      ->check(CLI::Range(std::int64_t{16} << 20U, large));
  to.add_option("--query-timeout", given.query_timeout_ms,
                "The longest time for a query, a load or a wait; by default 60s")
      ->transform(to_milliseconds_text)
      ->check(CLI::Range(std::int64_t{100}, std::int64_t{86'400'000}));
}

int run_serve(const context& in, const serve_arguments& given) {
  auto options = read_serve_options(in, given);
  if (!options) return report(options.error());
  // The usual soft limit is too low for a thousand subscribers.
  if (rlimit files{}; ::getrlimit(RLIMIT_NOFILE, &files) == 0) {
    files.rlim_cur = files.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &files);
  }
  const error why = serve::run_service(*std::move(options), [](const std::string& urls) {
    static_cast<void>(io::write_out(fmt::format("Serving on {}\n", urls)));
    static_cast<void>(io::flush_out());
  });
  return report(why, "starting the service");
}

}  // namespace moldau::cli
