#include "admin/cli/mirror/mirror_commands.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <atomic>
#include <utility>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/io/io_systemd.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "admin/cli/text/timestamps.hpp"
#include "admin/mirror/blocking.hpp"
#include "admin/mirror/filters.hpp"
#include "admin/mirror/handover/promote.hpp"
#include "admin/mirror/handover/rejoin.hpp"
#include "admin/mirror/status.hpp"

namespace moldau::cli {
namespace {

void print_mirror_note(const std::string& line) {
  io::note(printable(line));
}

json mirror_time_or_null(std::int64_t ms) {
  return ms < 0 ? json() : json(ms);
}

std::string show_mirror_age(std::int64_t then_ms) {
  if (then_ms < 0) return "never";
  return fmt::format("{} s ago", std::max<std::int64_t>(io::wall_ms() - then_ms, 0) / 1000);
}

json mirror_partitions_json(const std::vector<mirror::partition_progress>& partitions) {
  json out = json::array();
  for (const mirror::partition_progress& one : partitions) {
    out.push_back({{"partition", out.size()},
                   {"end", one.end == no_offset ? json() : json(one.end.value())},
                   {"source_end", one.source_end == no_offset ? json() : json(one.source_end.value())},
                   {"caught_up_ms", mirror_time_or_null(one.caught_up_ms)},
                   {"stopped", one.is_stopped},
                   {"problem", one.problem.empty() ? json() : json(one.problem)}});
  }
  return out;
}

json mirror_status_json(const mirror::status& of) {
  json out{{"mirrors", json::array()}, {"topics", json::array()}};
  for (const auto& [cluster, link] : of.links) {
    out["mirrors"].push_back({{"source_cluster", cluster},
                              {"promoted", link.is_promoted},
                              {"reported_ms", mirror_time_or_null(link.reported_ms)},
                              {"offsets_ms", mirror_time_or_null(link.offsets_ms)},
                              {"problems", link.problems},
                              {"kept_groups", link.kept_groups},
                              {"passed_partitions", link.passed_partitions}});
  }
  for (const auto& [name, topic] : of.topics) {
    const auto lag = topic.lag_records();
    out["topics"].push_back({{"topic", name},
                             {"state", topic.state_name()},
                             {"source_cluster", topic.source_cluster},
                             {"lag_records", lag ? json(*lag) : json()},
                             {"caught_up_ms", mirror_time_or_null(topic.caught_up_ms())},
                             {"partitions", mirror_partitions_json(topic.partitions)}});
  }
  return out;
}

void print_mirror_status(const mirror::status& of) {
  if (of.links.empty() && of.topics.empty()) return fmt::print("this cluster is no mirror\n");
  for (const auto& [cluster, link] : of.links) {
    if (link.is_promoted) {
      fmt::print("source {}: promoted\n", printable(cluster));
      continue;
    }
    fmt::print("source {}: the mirror last reported {}; the groups' offsets were copied {}\n", printable(cluster),
               show_mirror_age(link.reported_ms), show_mirror_age(link.offsets_ms));
  }
  table rows({"TOPIC", "STATE", "LAG", "CAUGHT UP"});
  for (const auto& [name, topic] : of.topics) {
    const bool is_promoted = topic.partitions.empty();
    const auto lag = topic.lag_records();
    const std::string records = lag ? std::to_string(*lag) : "unknown";
    rows.add({name, topic.state_name(), is_promoted ? "-" : records,
              is_promoted ? "-" : show_mirror_age(topic.caught_up_ms())});
  }
  fmt::print("{}", rows.to_text());
  for (const std::string& line : of.list_problems()) fmt::print("{}\n", printable(line));
}

json rewound_offsets_json(const std::vector<mirror::rewound_offset>& rewound) {
  json out = json::array();
  for (const mirror::rewound_offset& one : rewound) {
    out.push_back({{"group", one.group},
                   {"topic", one.partition.topic},
                   {"partition", one.partition.partition.value()},
                   {"from", one.from.value()},
                   {"to", one.to.value()}});
  }
  return out;
}

void print_rewound_offsets(const std::vector<mirror::rewound_offset>& rewound) {
  if (rewound.empty()) return;
  table rows({"GROUP", "TOPIC", "PARTITION", "FROM", "TO"});
  for (const mirror::rewound_offset& one : rewound) {
    rows.add({printable(one.group), one.partition.topic, std::to_string(one.partition.partition.value()),
              std::to_string(one.from.value()), std::to_string(one.to.value())});
  }
  fmt::print(
      "But these were rewound, because a blocked partition may lack their results. 'moldau group reset' moves a group "
      "forward again.\n{}",
      rows.to_text());
}

void print_possible_losses(const mirror::promotion_report& of, bool has_rewound) {
  table rows({"TOPIC", "PARTITION", "END", "KNOWN MISSING", "COMPLETE UNTIL"});
  std::vector<std::string> problems;
  for (const auto& [name, partitions] : of.topics) {
    for (std::size_t i = 0; i < partitions.size(); ++i) {
      const mirror::partition_progress& one = partitions[i];
      const bool is_known = one.end != no_offset && one.source_end != no_offset;
      rows.add(
          {name, std::to_string(i), one.end == no_offset ? "offline" : std::to_string(one.end.value()),
           is_known ? std::to_string(std::max<std::int64_t>(one.source_end.value() - one.end.value(), 0)) : "unknown",
           one.caught_up_ms < 0 ? "unknown" : show_timestamp(one.caught_up_ms)});
      if (!one.problem.empty()) problems.push_back(fmt::format("{}-{}: {}", name, i, one.problem));
      if (one.needs_key_check) problems.push_back(fmt::format("{}-{} may have keys that the source deleted", name, i));
    }
  }
  fmt::print("{}Records that the source took after those times may be missing, and so may its newest topics.\n",
             rows.to_text());
  if (of.link.offsets_ms < 0) {
    fmt::print("The groups' offsets were never copied in full.\n");
  } else {
    fmt::print("The groups' offsets are those of {} or later.\n", show_timestamp(of.link.offsets_ms));
  }
  for (const auto& [subject, problem] : of.link.problems) problems.push_back(fmt::format("{}: {}", subject, problem));
  print_rewound_offsets(of.rewound);
  if (const auto& passed = of.link.passed_partitions; !passed.empty() && (!has_rewound || !of.rewound.empty())) {
    problems.push_back(fmt::format("groups: {} may lack their results{}", fmt::join(passed, ", "),
                                   has_rewound ? "" : ". Reset any group that writes there, or those stay missing"));
  }
  for (const std::string& line : problems) fmt::print("{}\n", printable(line));
}

void print_destination_notes(const std::vector<std::string>& lines) {
  for (const std::string& line : lines) print_mirror_note("at the destination, " + line);
}

bool confirm_discarding(const mirror::rejoin_plan& plan, bool is_confirmed) {
  print_destination_notes(plan.other_starts);
  for (const auto& [name, differences] : plan.discarded) print_destination_notes(differences);
  if (is_confirmed) return true;
  io::tell(fmt::format(
      "The destination's {} with differences will be deleted, and copied again from the source. That loses {}; save "
      "them first if you need them.\nType 'discard' to go on: ",
      counted(plan.discarded.size(), "topic", "topics"),
      counted(static_cast<std::size_t>(plan.lost_records), "record", "records")));
  std::string answer;
  const auto lines = io::open_input("-", io::content::text);
  return lines && (*lines)->next('\n', answer).value_or(false) && answer == "discard";
}

rt::task<result<mirror::rejoin_plan>> run_rejoin(mirror::site& source, mirror::site& destination, mirror::scope filters,
                                                 bool is_confirmed) {
  // A misspelled exclusion must show before the question.
  mirror::scope checked{.patterns = filters.patterns, .excluded = filters.excluded};
  checked.patterns.insert(checked.patterns.end(), filters.topics.begin(), filters.topics.end());
  co_await mirror::report_unmatched_filters(source, std::move(checked), print_mirror_note);
  const auto confirm = [is_confirmed](const mirror::rejoin_plan& of) { return confirm_discarding(of, is_confirmed); };
  co_return co_await mirror::rejoin(source, destination, std::move(filters), confirm);
}

}  // namespace

int mirror_with_offsets(const context& in, const mirror_arguments& told, const offset_mirror_arguments& more) {
  auto settings = offset_mirror_settings::make(in, told, more, true);
  if (!settings) return report(settings.error());
  std::atomic<bool> is_stopping = false;
  // Before the thread starts, so that the signals are held back on it too. A kill is safe at any time.
  const io::on_interrupt stop([&] {
    if (is_stopping.exchange(true)) io::end_interrupted();
  });
  bool has_started = false;
  settings->service.should_stop = [&] {
    // The first poll follows a successful start.
    if (!std::exchange(has_started, true)) io::notify_ready();
    return is_stopping.load();
  };
  settings->service.note = print_mirror_note;
  const auto done = mirror::run_blocking(settings->sites, [&](mirror::site* source, mirror::site& destination) {
    return mirror::run_service(*source, destination, settings->service);
  });
  // A promoted destination ends the start. systemd would take that for a failure, and restart the mirror.
  if (done && !has_started) io::notify_ready();
  return done ? exit_ok : report(done.error());
}

int mirror_status(const context& in, const mirror_arguments& told, const offset_mirror_arguments& more) {
  const auto settings = offset_mirror_settings::make(in, told, more, false);
  if (!settings) return report(settings.error());
  mirror::status found;
  const auto done = mirror::run_blocking(settings->sites, [&](mirror::site*, mirror::site& destination) {
    return mirror::store_result(mirror::read_status(destination), found);
  });
  if (!done) return report(done.error());
  if (in.output == output_form::json) {
    print_json(mirror_status_json(found));
  } else {
    print_mirror_status(found);
  }
  return exit_ok;
}

int mirror_promote(const context& in, const mirror_arguments& told, const offset_mirror_arguments& more) {
  if (more.is_all == !told.topics.empty()) return report_usage("choose the topics with either --topic or --all");
  if (!more.is_forced && more.clusters.size() < 2 && more.file.empty())
    return report_usage("name the source and the destination. If the source is lost, --force promotes without it");
  const auto settings = offset_mirror_settings::make(in, told, more, !more.is_forced);
  if (!settings) return report(settings.error());
  mirror::promotion_report promoted;
  const auto done = mirror::run_blocking(settings->sites, [&](mirror::site* source, mirror::site& destination) {
    return mirror::store_result(mirror::promote(source, destination,
                                                {told.topics, more.source_cluster, more.wait_s * 1000,
                                                 print_mirror_note, !more.keeps_newest_offsets}),
                                promoted);
  });
  if (!done) return report(done.error());
  if (in.output == output_form::json) {
    json topics = json::array();
    for (const auto& [name, partitions] : promoted.topics)
      topics.push_back({{"topic", name}, {"partitions", mirror_partitions_json(partitions)}});
    print_json({{"forced", more.is_forced},
                {"groups", promoted.groups},
                {"offsets_ms", mirror_time_or_null(promoted.link.offsets_ms)},
                {"passed_partitions", promoted.link.passed_partitions},
                {"rewound", rewound_offsets_json(promoted.rewound)},
                {"topics", std::move(topics)}});
    return exit_ok;
  }
  if (more.is_forced && !promoted.topics.empty()) print_possible_losses(promoted, !more.keeps_newest_offsets);
  if (promoted.groups > 0) print_mirror_note("copied the offsets of " + counted(promoted.groups, "group", "groups"));
  if (promoted.groups == 0 && !promoted.topics.empty())
    print_mirror_note("no group has copied offsets in these topics");
  fmt::print("promoted {}\n", counted(promoted.topics.size(), "topic", "topics"));
  return exit_ok;
}

int mirror_rejoin(const context& in, const mirror_arguments& told, const offset_mirror_arguments& more) {
  if (more.clusters.size() == 1) return report_usage("name the source and the destination");
  const auto settings = offset_mirror_settings::make(in, told, more, true);
  if (!settings) return report(settings.error());
  mirror::rejoin_plan plan;
  const auto done = mirror::run_blocking(settings->sites, [&](mirror::site* source, mirror::site& destination) {
    return mirror::store_result(run_rejoin(*source, destination, settings->service.copied, more.is_confirmed), plan);
  });
  if (!done) return report(done.error());
  if (plan.discarded.empty()) print_destination_notes(plan.other_starts);
  print_destination_notes(plan.group_notes);
  for (const std::string& line : plan.notes) print_mirror_note(line);
  for (const std::string& name : plan.unrelated) {
    print_mirror_note(
        fmt::format("'{}' shares no known history with the source's, and stays as it is. To mirror it, "
                    "delete it at the destination",
                    name));
  }
  if (in.output == output_form::json) {
    print_json({{"kept", plan.kept},
                {"discarded", plan.discarded},
                {"lost_records", plan.lost_records},
                {"unrelated", plan.unrelated}});
  } else {
    fmt::print("kept {}, discarded {}; the mirror can start\n", counted(plan.kept.size(), "topic", "topics"),
               counted(plan.discarded.size(), "topic", "topics"));
  }
  return exit_ok;
}

}  // namespace moldau::cli
