#include "admin/cli/services/connect_offsets.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/text/table.hpp"
#include "core/values/percent_encoding.hpp"
#include "moldau/connect/connector.hpp"

namespace moldau::cli {
namespace {

result<json> parse_sink_offset(std::string_view text) {
  const std::size_t colon = text.find(':');
  const std::size_t equals = text.find('=', colon);
  if (colon != 0 && equals != std::string_view::npos) {
    const auto partition = connect::detail::parse<std::int32_t>(text.substr(colon + 1, equals - colon - 1));
    const auto next = connect::detail::parse<std::int64_t>(text.substr(equals + 1));
    if (partition.value_or(-1) >= 0 && next.value_or(-1) >= 0) {
      return json{{"partition", {{"kafka_topic", text.substr(0, colon)}, {"kafka_partition", *partition}}},
                  {"offset", {{"kafka_offset", *next}}}};
    }
  }
  return fail(errc::invalid_argument, fmt::format("'{}' should be TOPIC:PARTITION=OFFSET, such as orders:0=100", text));
}

result<std::string> read_offsets_file(const std::string& file) {
  MOLDAU_TRY_ASSIGN(std::string text, file == "-" ? io::read_input() : io::read_file(file));
  if (text.starts_with("\xef\xbb\xbf")) text.erase(0, 3);
  if (json::accept(text)) return text;
  return fail(errc::invalid_argument,
              fmt::format("{} isn't valid JSON in UTF-8; --output json prints the offsets in the right form", file));
}

result<json> send_offset_change(const context& in, const connector_arguments& told, const std::string& connector_path,
                                const connector_offset_change& change) {
  const std::string path = connector_path + "/offsets";
  if (change.resets) return ask_worker(in, told, "DELETE", path);
  if (!change.file.empty()) {
    MOLDAU_TRY_ASSIGN(const std::string body, read_offsets_file(change.file));
    return ask_worker(in, told, "PATCH", path + "?strict=true", body);
  }
  json offsets = json::array();
  for (const std::string& text : change.sink_offsets) {
    MOLDAU_TRY_ASSIGN(offsets.emplace_back(), parse_sink_offset(text));
  }
  // A source would store these offsets and never read them.
  MOLDAU_TRY_ASSIGN(const json connector, ask_worker(in, told, "GET", connector_path));
  if (connector.contains("type") && connector["type"] == "source") {
    return fail(
        errc::invalid_argument,
        "--set is for sinks. For a source, edit the offsets that --output json prints, and give them to --file");
  }
  return ask_worker(in, told, "PATCH", path + "?strict=true", to_line({{"offsets", offsets}}));
}

std::string format_connector_offsets(json offsets) {
  const bool is_sink =
      std::ranges::all_of(offsets, [](json& one) { return one["partition"].contains("kafka_partition"); });
  table rows = is_sink ? table({"TOPIC", "PARTITION", "OFFSET"}) : table({"SOURCE", "OFFSET"});
  for (json& one : offsets) {
    json& partition = one["partition"];
    if (is_sink) {
      rows.add({partition.value("kafka_topic", ""), to_line(partition["kafka_partition"]),
                to_line(one["offset"]["kafka_offset"])});
    } else {
      rows.add({to_line(partition), to_line(one["offset"])});
    }
  }
  return rows.to_text();
}

std::string format_with_target(json committed, json kept) {
  std::map<std::pair<std::string, std::int64_t>, std::pair<std::string, std::string>> both;
  const auto row_of = [&](json& one) -> auto& {
    return both
        .try_emplace({one["partition"].value("kafka_topic", ""), one["partition"].value("kafka_partition", 0)}, "-",
                     "-")
        .first->second;
  };
  for (json& one : committed) row_of(one).first = to_line(one["offset"]["kafka_offset"]);
  for (json& one : kept) row_of(one).second = to_line(one["offset"]["kafka_offset"]);
  table rows({"TOPIC", "PARTITION", "OFFSET", "IN TARGET"});
  for (const auto& [place, next] : both) rows.add({place.first, std::to_string(place.second), next.first, next.second});
  return rows.to_text();
}

using sink_positions = std::map<std::string, std::int64_t>;

/// A sink's next offsets by TOPIC:PARTITION. A position in its target wins over that of its group.
sink_positions read_sink_positions(const json& shown) {
  sink_positions out;
  for (const char* const list : {"offsets", "target_offsets"}) {
    if (!shown.contains(list)) continue;
    for (json one : shown.at(list)) {
      if (!one["offset"]["kafka_offset"].is_number_integer()) continue;
      out[fmt::format("{}:{}", one["partition"].value("kafka_topic", ""),
                      one["partition"].value("kafka_partition", 0))] =
          one["offset"]["kafka_offset"].get<std::int64_t>();
    }
  }
  return out;
}

/// A task that fails on a record hasn't written the earlier records of its batch either.
void warn_of_skipped_records(sink_positions before, const sink_positions& after) {
  for (const auto& [partition, next] : after) {
    if (next - before[partition] < 2) continue;
    io::note(
        fmt::format("the sink will skip the offsets {1} to {2} of {0}, which it may not have written. To skip only bad "
                    "records, undo this with --set {0}={1}, and use errors.tolerance=all",
                    partition, before[partition], next - 1));
  }
}

}  // namespace

int connect_offsets(const context& in, const connector_arguments& told, const connector_offset_change& change) {
  const std::string& name = told.names.front();
  const std::string path = "/connectors/" + values::percent_encode(name);
  std::optional<sink_positions> before;
  if (!change.file.empty() || !change.sink_offsets.empty()) {
    if (const auto old = ask_worker(in, told, "GET", path + "/offsets?target=true")) before = read_sink_positions(*old);
  }
  if (change.resets || !change.file.empty() || !change.sink_offsets.empty()) {
    const auto changed = send_offset_change(in, told, path, change);
    // The worker's own advice, like that of Apache Kafka's, is a REST request.
    if (!changed && changed.error().message.contains("must be in the STOPPED state")) {
      return report_usage(fmt::format("the connector isn't stopped. Run 'moldau connect stop {}' first", name));
    }
    if (!changed) return report(changed.error(), name);
    io::note(fmt::format("changed the offsets; 'moldau connect resume {}' starts the connector", name));
  }
  auto shown = ask_worker(in, told, "GET", path + "/offsets");
  if (!shown) return report(shown.error(), name);
  if (!shown->contains("offsets")) {
    return report({errc::unknown_server_error, fmt::format("{} didn't answer as a Connect worker does", told.worker)});
  }
  // The group's offsets are shown even if the target is down.
  if (const auto both = ask_worker(in, told, "GET", path + "/offsets?target=true"); !both) {
    io::note("the positions in the sink's target can't be read: " + both.error().message);
  } else if (both->contains("target_offsets")) {
    (*shown)["target_offsets"] = both->at("target_offsets");
  }
  if (before) warn_of_skipped_records(*std::move(before), read_sink_positions(*shown));
  if (in.output == output_form::json) {
    print_json(*shown);
    return exit_ok;
  }
  const json kept = shown->value("target_offsets", json::array());
  if (shown->at("offsets").empty() && kept.empty()) {
    io::note(fmt::format("{} has no committed offsets", name));
    return exit_ok;
  }
  const auto written = io::write_out(kept.empty() ? format_connector_offsets(shown->at("offsets"))
                                                  : format_with_target(shown->at("offsets"), kept));
  return written ? exit_ok : report(written.error());
}

}  // namespace moldau::cli
