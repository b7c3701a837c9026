#include "admin/cli/manifest/manifest_commands.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <ranges>
#include <set>
#include <utility>

#include "admin/cli/admin/propagation.hpp"
#include "admin/cli/backup/real_timing.hpp"
#include "admin/cli/cluster/cluster_state.hpp"
#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_certificate.hpp"
#include "admin/cli/io/io_clock.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/io/io_sources.hpp"
#include "admin/cli/manifest/manifest_folder.hpp"
#include "admin/cli/manifest/manifest_target.hpp"
#include "admin/cli/manifest/manifest_views.hpp"
#include "admin/cli/services/connect_transport.hpp"
#include "admin/cli/text/table.hpp"
#include "admin/cli/text/units.hpp"
#include "admin/copy/messages.hpp"
#include "admin/manifest/binding.hpp"
#include "admin/manifest/cluster.hpp"
#include "admin/manifest/files.hpp"
#include "core/config/text.hpp"
#include "core/security/sasl/client_settings.hpp"

namespace moldau::cli {
namespace {

void note_manifest_warnings(const std::vector<std::string>& warnings) {
  for (const std::string& one : warnings) io::note("warning: " + printable(one));
}

int report_manifest_error(const context& in, const error& why) {
  int code = exit_failed;
  if (why.message.empty()) return report(in, why);
  for (const auto line : std::views::split(why.message, '\n'))
    code = report(in, {why.code, printable(std::string_view(line.begin(), line.end()))});
  return code;
}

/// A reader such as `head` may leave early. That changes neither the work nor the exit status.
result<void> print_manifest_text(const std::string& text) {
  auto written = io::write_out(text);
  if (written) written = io::flush_out();
  return written || written.error().code == errc::closed ? result<void>() : written;
}

result<void> print_differences(const context& in, const manifest::change_set& changes, const std::string& cluster_id) {
  constexpr std::array verbs{"create", "update", "delete"};
  std::string text;
  json list = json::array();
  for (const manifest::difference& one : changes.differences) {
    const char* const verb = verbs.at(std::to_underlying(one.what));
    text += fmt::format("{} {}\n", verb, printable(manifest::describe(one.id)));
    for (const std::string& line : one.details) text += fmt::format("  {}\n", printable(line));
    list.push_back({{"action", verb},
                    {"kind", manifest::kind_names.at(std::to_underlying(one.id.first))},
                    {"name", one.id.second},
                    {"details", one.details},
                    {"cluster", cluster_id.empty() ? json() : json(cluster_id)}});
  }
  return print_manifest_text(in.output == output_form::json ? to_line(list) + "\n" : text);
}

manifest::endpoints manifest_endpoints(const context& in, client::admin& admin, connector_arguments connect) {
  if (connect.worker.empty()) connect.worker = connector_arguments().worker;
  return {admin, real_timing(), make_worker_transport(in, std::move(connect)), in.timeout_ms,
          [](const std::string& line) { note_manifest_warnings({line}); }};
}

/// One run of `apply` or `diff`.
class manifest_run {
 public:
  manifest_run(const context& in, const manifest_arguments& given, client::admin& admin)
      : in_(in), given_(given), at_(manifest_endpoints(in, admin, given.connect)) {}

  /// Returns whether the cluster differs.
  result<bool> diff() {
    MOLDAU_TRY(load_files());
    MOLDAU_TRY_ASSIGN(const manifest::change_set changes, plan());
    MOLDAU_TRY(print_differences(in_, changes, cluster_id_));
    note_manifest_warnings(changes.warnings);
    note_manifest_warnings(changes.missing_secrets);
    MOLDAU_TRY_ASSIGN(auto refusals, manifest::check_changes(at_, changes, files_, false));
    MOLDAU_TRY_ASSIGN(const auto of_views, check_changed_views(in_, at_.admin, changes));
    for (const auto* lines : {&changes.obstacles, &of_views})
      refusals.insert(refusals.end(), lines->begin(), lines->end());
    if (!refusals.empty()) return fail(errc::invalid_argument, copy::join_some(refusals, "\n"));
    return !changes.differences.empty();
  }

  result<void> apply() {
    MOLDAU_TRY(load_files());
    MOLDAU_TRY_ASSIGN(const manifest::change_set changes, plan());
    MOLDAU_TRY_ASSIGN(auto refusals, manifest::check_changes(at_, changes, files_, true));
    MOLDAU_TRY_ASSIGN(const auto of_views, check_changed_views(in_, at_.admin, changes));
    for (const auto* lines : {&changes.obstacles, &changes.missing_secrets, &of_views})
      refusals.insert(refusals.end(), lines->begin(), lines->end());
    if (!refusals.empty())
      return fail(errc::invalid_argument, copy::join_some(refusals, "\n") + "\nnothing was changed");
    MOLDAU_TRY(print_differences(in_, changes, cluster_id_));
    note_manifest_warnings(changes.warnings);
    if (!changes.kept_passwords.empty()) {
      io::note("existing passwords change only with --set-passwords: " +
               printable(copy::join_some(changes.kept_passwords)));
    }
    if (const auto done = make_changes(changes); !done) {
      std::string cause = done.error().message;
      if (cause.contains("didn't answer in") && cause.contains("--worker")) {
        cause +=
            "\nthe worker responded a moment ago, so it may be waiting for the brokers: see its log and 'moldau "
            "cluster health'. The change may still take effect";
      }
      return fail(errc::unknown_server_error,
                  cause + "\nonly a part was applied. Once the cause is fixed, the next run does the rest");
    }
    MOLDAU_TRY(verify(changes));
    if (in_.output == output_form::json) return {};
    if (changes.differences.empty()) return print_manifest_text("nothing to change\n");
    return print_manifest_text(fmt::format("applied {}\n", counted(changes.differences.size(), "change", "changes")));
  }

 private:
  result<void> load_files() {
    MOLDAU_TRY_ASSIGN(files_, read_manifest_paths(given_));
    MOLDAU_TRY_ASSIGN(options_.prune, manifest::parse_pruning(given_.scopes, files_.binding));
    note_manifest_warnings(files_.warnings);
    if (options_.prune.is_empty() && files_.unrendered.empty()) note_manifest_warnings(files_.gaps);
    for (auto& [name, topic] : files_.topics) convert_units(topic.config);
    options_.sets_passwords = given_.sets_passwords;
    options_.find_secret = manifest::make_secret_lookup(io::provider_sources(), given_.secrets_folder, files_.secrets);
    return {};
  }

  /// The name of this command's own principal, as far as its properties tell.
  result<std::string> read_own_login() const {
    MOLDAU_TRY_ASSIGN(const auto properties, in_.client_properties());
    const auto login = security::sasl::read_client_settings({properties.begin(), properties.end()});
    if (login && !login->username.empty()) return login->username;
    const auto protocol = properties.find("security.protocol");
    const bool uses_tls = protocol != properties.end() && config::equal_ignoring_case(protocol->second, "SSL");
    return uses_tls ? io::own_certificate_subject(properties) : "";
  }

  result<manifest::change_set> plan() {
    const manifest::selection chosen = manifest::choose_for_plan(files_, options_.prune);
    MOLDAU_TRY_ASSIGN(cluster_id_, check_target_cluster(in_, at_.admin, files_, chosen));
    if (const auto refusals = manifest::check_files(files_, options_.prune); !refusals.empty())
      return fail(errc::invalid_argument, copy::join_some(refusals, "\n"));
    MOLDAU_TRY_ASSIGN(cluster_id_, check_target_worker(in_, at_.admin, given_.connect, files_, chosen, cluster_id_));
    if (files_.binding && !options_.prune.is_empty()) files_.neighbours = find_neighbours(*files_.binding, cluster_id_);
    MOLDAU_TRY_ASSIGN(manifest::resources cluster, manifest::read_cluster(at_, chosen));
    MOLDAU_TRY_ASSIGN(const auto reader, in_.client_options());
    MOLDAU_TRY_ASSIGN(const std::string login, read_own_login());
    manifest::find_essential(at_, reader, login, files_, options_.prune, cluster);
    manifest::compare_masked_settings(at_, files_, options_.find_secret, cluster);
    essential_ = cluster.essential;
    active_topics_ = cluster.active_topics;
    return manifest::plan_changes(files_, cluster, options_);
  }

  /// A connector's task fails for good if a broker doesn't know its password or its ACLs yet.
  result<void> make_changes(const manifest::change_set& changes) const {
    if (changes.connectors.empty() || (changes.passwords.empty() && changes.acls.created.empty()))
      return manifest::apply_changes(at_, changes, files_);
    manifest::change_set first = changes;
    const manifest::change_set rest{.deleted_topics = std::exchange(first.deleted_topics, {}),
                                    .connectors = std::exchange(first.connectors, {}),
                                    .deleted_connectors = std::exchange(first.deleted_connectors, {})};
    std::erase_if(first.differences,
                  [](const manifest::difference& one) { return one.id.first != manifest::kind::user; });
    MOLDAU_TRY(manifest::apply_changes(at_, first, files_));
    MOLDAU_TRY(verify(first));
    return manifest::apply_changes(at_, rest, files_);
  }

  /// Compares until these resources match the files, or the timeout has passed. Returns those that still differ.
  result<std::vector<std::string>> wait_for_match(const manifest::endpoints& at, manifest::selection pending) const {
    const std::int64_t deadline = io::steady_ns() + (at.timeout_ms * 1'000'000);
    for (std::int64_t backoff_ms = 10;; backoff_ms = std::min<std::int64_t>(2 * backoff_ms, 500)) {
      MOLDAU_TRY_ASSIGN(manifest::resources cluster, manifest::read_cluster(at, pending));
      cluster.essential = essential_;
      cluster.active_topics = active_topics_;
      const auto rest =
          manifest::plan_changes(files_, cluster, {.prune = options_.prune, .find_secret = options_.find_secret});
      const auto compared = std::exchange(pending.names, {});
      std::vector<std::string> names;
      for (const manifest::difference& one : rest.differences) {
        if (!compared.contains(one.id)) continue;
        pending.names.insert(one.id);
        names.push_back(manifest::describe(one.id));
      }
      if (names.empty() || io::steady_ns() >= deadline) return names;
      at.time.sleep_ms(backoff_ms);
    }
  }

  /// The controller confirms a change before the brokers show it, and the next command may ask any of them.
  result<void> verify(const manifest::change_set& changes) const {
    manifest::selection changed;
    for (const manifest::difference& one : changes.differences) changed.names.insert(one.id);
    const auto left = wait_for_match(at_, changed);
    if (!left) {
      // The run may have changed its own password or rights.
      note_manifest_warnings({"the changes were accepted, but can't be read back: " + left.error().message});
      return {};
    }
    if (!left->empty()) {
      return fail(errc::unknown_server_error,
                  fmt::format("the changes were accepted, but these still differ: {}. Another client may have "
                              "changed them; see 'moldau diff'",
                              copy::join_some(*left)));
    }
    std::erase_if(changed.names, [](const auto& id) { return id.first == manifest::kind::connector; });
    if (changed.names.empty()) return {};
    const auto cluster = at_.admin.describe_cluster().get();
    if (!cluster || cluster->nodes.size() < 2) return {};
    MOLDAU_TRY_ASSIGN(const auto options, in_.client_options());
    for (auto& [id, broker] : connect_to_each(options, cluster->nodes)) {
      const auto stale = wait_for_match({.admin = broker, .time = at_.time, .timeout_ms = at_.timeout_ms}, changed);
      if (stale && !stale->empty())
        io::note(fmt::format("the changes are stored, but broker {} hasn't shown them yet", id.value()));
    }
    return {};
  }

  const context& in_;
  const manifest_arguments& given_;
  manifest::endpoints at_;
  manifest::resources files_;
  manifest::plan_options options_;
  std::map<manifest::resource_id, std::string> essential_;
  std::map<std::string, std::set<std::string>> active_topics_;
  std::string cluster_id_;
};

result<void> export_manifests(const context& in, const manifest_arguments& given) {
  if (in.output == output_form::json) return fail(errc::invalid_argument, "an export is always YAML");
  MOLDAU_TRY_ASSIGN(manifest::selection chosen, manifest::selection::parse(given.scopes));
  if (given.scopes.empty()) {
    chosen.patterns = {{manifest::kind::topic, "*"}, {manifest::kind::user, "*"}};
    if (given.connect.worker.empty()) {
      io::note("connectors are exported only with --worker");
    } else if (const auto listed = ask_worker(in, given.connect, "GET", "/connectors"); !listed) {
      return fail(
          errc::unknown_server_error,
          fmt::format("the connectors can't be read: {}\nto leave them out, run: moldau export 'topic:*' 'user:*'",
                      listed.error().message));
    } else {
      chosen.patterns.emplace_back(manifest::kind::connector, "*");
    }
  }
  MOLDAU_TRY_ASSIGN(client::admin admin, connect_to_cluster(in));
  MOLDAU_TRY_ASSIGN(const auto cluster, manifest::read_cluster(manifest_endpoints(in, admin, given.connect), chosen));
  note_manifest_warnings(cluster.warnings);
  note_manifest_warnings(chosen.report_unmatched(manifest::list_ids(cluster)));
  return print_manifest_text(manifest::write_yaml(cluster));
}

}  // namespace

int manifest_apply(const context& in, const manifest_arguments& given) {
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  const auto done = manifest_run(in, given, *admin).apply();
  return done ? exit_ok : report_manifest_error(in, done.error());
}

int manifest_diff(const context& in, const manifest_arguments& given) {
  auto admin = connect_to_cluster(in);
  const result<bool> differs = admin ? manifest_run(in, given, *admin).diff() : std::unexpected(admin.error());
  if (differs) return *differs ? exit_failed : exit_ok;
  report_manifest_error(in, differs.error());
  return exit_usage;
}

int manifest_export(const context& in, const manifest_arguments& given) {
  const auto done = export_manifests(in, given);
  return done ? exit_ok : report_manifest_error(in, done.error());
}

}  // namespace moldau::cli
