#include <fmt/format.h>

#include <memory>

#include <CLI/CLI.hpp>

#include "admin/cli/mirror/mirror_commands.hpp"
#include "admin/cli/parser/tree.hpp"
#include "admin/cli/text/units.hpp"

namespace moldau::cli {
namespace {

/// The first of these options that was given; empty if none was.
std::string find_given_option(const CLI::App& app, std::initializer_list<const char*> names) {
  for (const char* name : names) {
    if (app.count(name) > 0) return name;
  }
  return {};
}

int run_mirror_command(const context& in, const CLI::App& app, const mirror_arguments& told,
                       offset_mirror_arguments more) {
  if (more.keeps_offsets || !more.file.empty()) {
    const std::string other = find_given_option(app, {"--prefix", "--group", "--offset", "--restart", "--codec"});
    if (!other.empty())
      return report_usage(fmt::format("{} doesn't go with --keep-offsets, which copies topics as they are", other));
    if (app.count("--commit-interval") > 0) more.commit_ms = told.commit_ms;
    if (app.count("--refresh-interval") > 0) more.refresh_ms = told.refresh_ms;
    return mirror_with_offsets(in, told, more);
  }
  const std::string other = find_given_option(app, {"--no-acls", "--no-groups", "--only-groups", "--exclude-groups",
                                                    "--exclude-principals", "--rate-limit", "--metrics-listener"});
  if (!other.empty()) return report_usage(other + " needs --keep-offsets");
  if (app.count("destination") > 0) return mirror(in, told);
  return report_usage(fmt::format("{} is required\n  'moldau mirror --help' shows the usage",
                                  app.count("source") > 0 ? "destination" : "source"));
}

}  // namespace

void tree::add_mirror() {
  const auto more = std::make_shared<offset_mirror_arguments>();
  const auto add_connection_options = [&](CLI::App& to) {
    to.add_option("--config", more->file, "A properties file for a mirror that keeps offsets, with both clusters");
    to.add_option("--source-config", mirror_.source_config, "Like --command-config, for the source only");
    to.add_option("--destination-config", mirror_.destination_config,
                  "Like --command-config, for the destination only");
    repeated(to.add_option("--source-property", mirror_.source_properties, "Like -X, for the source only"));
    repeated(
        to.add_option("--destination-property", mirror_.destination_properties, "Like -X, for the destination only"));
  };
  const auto add_topic_options = [&](CLI::App& to) {
    repeated(to.add_option("-t,--topic", mirror_.topics, "A topic to copy"));
    repeated(to.add_option("--regex", mirror_.patterns,
                           "Topics whose whole name matches this regular expression, also those created later"));
    repeated(to.add_option("--exclude", mirror_.excluded, "Leave out topics that match this regular expression"));
  };

  CLI::App& app = add(app_, "mirror", "Copy topics to another cluster, continuously", {});
  app.require_subcommand(0, 1);
  app.callback([this, &app, more] {
    if (app.get_subcommands().empty())
      chosen_ = [this, &app, more] { return run_mirror_command(context_, app, mirror_, *more); };
  });
  app.add_option("source", mirror_.source, "Brokers of the cluster to read, host:port[,host:port]");
  app.add_option("destination", mirror_.destination, "Brokers of the cluster to write to");
  add_topic_options(app);
  app.add_flag("--keep-offsets", more->keeps_offsets,
               "Keep the records' offsets, and copy groups, settings and ACLs, into read-only topics of a moldau "
               "cluster; by default all topics");
  app.add_option("--prefix", mirror_.prefix, "A prefix for the names of the copies");
  app.add_option("-g,--group", mirror_.group, "The group at the destination that stores the offsets")
      ->capture_default_str();
  app.add_option("-o,--offset", mirror_.from,
                 "Where to start partitions that have no copy yet: beginning, end, or @time")
      ->capture_default_str();
  app.add_flag("--once", mirror_.once, "Stop at the present end of the partitions");
  app.add_flag("--restart", mirror_.restart,
               "Copy again from --offset and append to the records that are already there");
  app.add_option("-r,--replication-factor", mirror_.replication_factor,
                 "Replicas of the topics that it creates; by default as many as at the source, or up to three if the "
                 "source has fewer brokers");
  app.add_option("-z,--codec", mirror_.codec, "Compression codec at the destination")
      ->check(CLI::IsMember({"none", "gzip", "snappy", "lz4", "zstd"}));
  add_connection_options(app);
  app.add_option("--commit-interval", mirror_.commit_ms, "Interval between offset commits, in ms")
      ->transform(to_milliseconds_text)
      ->check(positive_count())
      ->capture_default_str();
  app.add_option("--refresh-interval", mirror_.refresh_ms,
                 "Interval between checks for new topics and partitions, in ms; 10000 with --keep-offsets")
      ->transform(to_milliseconds_text)
      ->check(positive_count())
      ->capture_default_str();
  app.add_flag("--no-groups", more->leaves_groups_out, "With --keep-offsets: leave the groups' offsets out");
  repeated(app.add_option("--only-groups", more->groups,
                          "With --keep-offsets: copy only the groups that match this regular expression"));
  repeated(app.add_option("--exclude-groups", more->excluded_groups,
                          "With --keep-offsets: leave out groups that match this regular expression"));
  repeated(app.add_option("--exclude-principals", more->excluded_principals,
                          "With --keep-offsets: leave out the Allow ACLs of principals that match this regular "
                          "expression"));
  app.add_flag("--no-acls", more->leaves_acls_out, "With --keep-offsets: leave the ACLs out");
  app.add_option("--rate-limit", more->bytes_per_second, "With --keep-offsets: the most bytes to copy per second")
      ->transform(to_bytes_text)
      ->check(positive_count());
  app.add_option("--metrics-listener", more->metrics_listener, "With --keep-offsets: host:port for /metrics");

  const auto add_command = [&](const char* name, const char* what, auto run) -> CLI::App& {
    CLI::App& command = add(app, name, what, [this, &app, more, run] {
      // Options that a subcommand lacks fall through to `mirror`, where they would have no effect.
      for (const CLI::Option* option : app.get_options()) {
        if (option->count() > 0 && option->get_name() != "--config")
          return report_usage(
              fmt::format("'{}' doesn't go with this subcommand, or must follow its name", option->get_name()));
      }
      return run(context_, mirror_, *more);
    });
    command.add_option("clusters", more->clusters, "Brokers of the source, if it is needed, and of the destination")
        ->expected(0, 2);
    add_connection_options(command);
    return command;
  };
  add_command("status", "Show the state and the lag of mirrored topics; it asks only the destination", mirror_status);
  CLI::App& promote =
      add_command("promote", "Open mirrored topics for producers, once they lack nothing", mirror_promote);
  repeated(promote.add_option("-t,--topic", mirror_.topics, "A topic to promote"));
  promote.add_flag("--all", more->is_all, "Promote all topics, and end the mirror");
  CLI::Option* force =
      promote.add_flag("--force", more->is_forced, "Don't ask the source or wait, and show what may be missing");
  promote.add_option("--source-cluster", more->source_cluster, "The source's cluster id, if there are several sources")
      ->needs(force);
  promote
      .add_flag("--no-rewind", more->keeps_newest_offsets,
                "Keep the groups' newest offsets, even if a blocked partition may lack their results")
      ->needs(force);
  promote.add_option("--wait", more->wait_s, "How long to wait for a lag of zero, in seconds")
      ->transform(to_seconds_text)
      ->check(CLI::Range(std::int64_t{0}, std::int64_t{31'536'000}))
      ->capture_default_str();
  CLI::App& rejoin = add_command(
      "rejoin", "After a promotion, prepare the destination to mirror the source; it asks before it discards records",
      mirror_rejoin);
  add_topic_options(rejoin);
  rejoin.add_flag("--yes", more->is_confirmed, "Discard without asking");
}

}  // namespace moldau::cli
