#include "admin/console/records.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "admin/console/number_formats.hpp"
#include "admin/console/record_where.hpp"
#include "admin/console/sample.hpp"
#include "admin/console/scan.hpp"
#include "admin/operations/secrets.hpp"
#include "core/wire/decompression_limit.hpp"
#include "moldau/connect/config.hpp"

namespace moldau::console {
namespace {

constexpr std::chrono::milliseconds poll_timeout{100};
/// A condition that fails for every record is a mistake, which the user should see soon.
constexpr std::int64_t failing_search_timeout_ms = 1000;
constexpr std::int64_t page_records_max = 500;
constexpr std::size_t filter_bytes_max = 1024;
/// A page is copied several times on its way out, and eight may be built at once.
constexpr std::size_t export_page_bytes = std::size_t{2} << 20U;
/// A cursor's position in a partition whose end wasn't known.
constexpr std::int64_t at_end = -1;

/// Reads ranges of one topic. It connects only when there is something to read, so an idle tail is cheap.
class topic_reader {
 public:
  topic_reader(client::consumer_options settings, std::string topic, record_where* where = nullptr)
      : settings_(std::move(settings)), topic_(std::move(topic)), where_(where) {
    settings_.group_id.reset();
    settings_.auto_commit = false;
    settings_.allow_auto_create_topics = false;
    // Retention may delete the start of a range.
    settings_.offset_reset = client::offset_reset::earliest;
  }

  result<void> read(offset_ranges& ranges, const range_handlers& handlers) {
    if (!consumer_) {
      MOLDAU_TRY_ASSIGN(consumer_, client::consumer::make(settings_));
    }
    std::map<topic_partition, offset> positions;
    std::set<partition_id> open;
    for (const auto& [id, range] : ranges) {
      positions[{topic_, id}] = offset(range.next);
      open.insert(id);
    }
    MOLDAU_TRY(consumer_->assign(std::move(positions)).get());
    while (!open.empty() && !handlers.should_stop()) {
      MOLDAU_TRY_ASSIGN(const client::polled polled, consumer_->poll(poll_timeout).get());
      if (where_ != nullptr) MOLDAU_TRY(where_->begin_poll(polled.batches, ranges));
      for (const client::record_batch& batch : polled.batches) {
        if (!take_batch(batch, ranges.at(batch.partition()), handlers)) return {};
      }
      // Transaction markers and aborted records move the position, and bring no batch.
      std::vector<partition_id> moved;
      for (const topic_partition& end : polled.ends) moved.push_back(end.partition);
      if (polled.empty()) moved.assign(open.begin(), open.end());
      for (const partition_id id : moved) {
        if (handlers.should_stop()) return {};
        MOLDAU_TRY_ASSIGN(const offset position, consumer_->position({topic_, id}).get());
        pass(ranges.at(id), position.value());
      }
      std::vector<topic_partition> done;
      std::erase_if(open, [&](partition_id id) {
        if (ranges.at(id).next < ranges.at(id).stop) return false;
        done.push_back({topic_, id});
        return true;
      });
      if (!done.empty()) MOLDAU_TRY(consumer_->pause(std::move(done)).get());
    }
    // The next assignment then begins without paused partitions.
    return consumer_->assign(std::vector<topic_partition>()).get();
  }

 private:
  static void pass(offset_range& range, std::int64_t position) {
    range.next = std::clamp(position, range.next, range.stop);
  }

  /// Returns false if the scan has to stop.
  static bool take_batch(const client::record_batch& batch, offset_range& range, const range_handlers& handlers) {
    for (const record_view& record : batch) {
      const std::int64_t at = record.offset.value();
      if (at < range.next) continue;
      if (at >= range.stop) break;
      if (handlers.should_stop()) return false;
      range.next = at + 1;
      if (!handlers.on_record(batch.partition(), record)) range.stop = range.next;
    }
    pass(range, batch.next_offset().value());
    return true;
  }

  client::consumer_options settings_;
  std::string topic_;
  record_where* where_;
  std::optional<client::consumer> consumer_;
};

/// Where a scan begins. A partition without a position is at its start.
struct record_cursor {
  bool is_forwards = true;
  std::map<partition_id, std::int64_t> positions = {};

  /// "newer:<scope>:0=17,1=42". The scope ties it to one topic and one choice of partitions.
  [[nodiscard]] std::string to_text(const std::string& scope) const {
    std::string out = fmt::format("{}:{}:", is_forwards ? "newer" : "older", scope);
    for (const auto& [id, position] : positions) {
      out += fmt::format("{}{}={}", out.ends_with(':') ? "" : ",", id.value(), position);
    }
    return out;
  }

  static result<record_cursor> parse(std::string_view text, const std::string& scope) {
    const auto refusal = fail(errc::invalid_argument,
                              "The cursor belongs to another topic or partition, or the topic was created again.");
    record_cursor out{.is_forwards = text.starts_with("newer:")};
    const std::string prefix = out.to_text(scope);
    if (!text.starts_with(prefix)) return refusal;
    for (const std::string& entry : connect::detail::split(text.substr(prefix.size()))) {
      const auto equals = entry.find('=');
      if (equals == std::string::npos) return refusal;
      const auto id = connect::detail::parse<std::int32_t>(entry.substr(0, equals));
      const auto position = connect::detail::parse<std::int64_t>(entry.substr(equals + 1));
      if (!id || !position || *position < at_end) return refusal;
      out.positions[partition_id(*id)] = *position;
    }
    return out;
  }
};

/// The partitions that a request reads.
class topic_selection {
 public:
  topic_selection(client::admin& admin, client::isolation level) : admin_(admin), level_(level) {}

  /// Finds the partitions with their first and last offsets. Fails if none of them can be read.
  result<void> open(const parameters& given) {
    MOLDAU_TRY_ASSIGN(topic, given.text("topic"));
    if (topic.empty() || topic.size() > 249)
      return fail(errc::invalid_argument, "A topic's name has 1 to 249 characters.");
    MOLDAU_TRY_ASSIGN(const std::int64_t only, given.number("partition", 0, INT32_MAX, -1));
    MOLDAU_TRY_ASSIGN(auto described, admin_.describe_topics({topic}).get());
    MOLDAU_TRY_ASSIGN(const client::described_topic found, std::move(described.at(topic)));
    scope = fmt::format("{}:{}:{}", topic, found.id.to_string(), only);
    for (const client::described_partition& partition : found.partitions) {
      if (only >= 0 && partition.id.value() != only) continue;
      all.push_back(partition.id);
      readable[partition.id];
      if (partition.leader == no_broker) skip(partition.id, {errc::leader_not_available, "it has no leader"});
    }
    if (all.empty()) return fail(errc::not_found, fmt::format("The topic '{}' has no partition {}.", topic, only));
    MOLDAU_TRY_ASSIGN(const auto starts, offsets_at(client::offset_spec::earliest()));
    MOLDAU_TRY_ASSIGN(const auto ends, offsets_at(client::offset_spec::latest()));
    for (auto& [id, partition] : readable) partition = {.start_offset = starts.at(id), .end_offset = ends.at(id)};
    return {};
  }

  /// Drops the partitions that fail from `readable`. An offset is -1 if no record is that late.
  result<std::map<partition_id, std::int64_t>> offsets_at(client::offset_spec when) {
    std::map<topic_partition, client::offset_spec> wanted;
    for (const auto& [id, partition] : readable) wanted[{topic, id}] = when;
    MOLDAU_TRY_ASSIGN(const auto listed, admin_.list_offsets(std::move(wanted), level_).get());
    std::map<partition_id, std::int64_t> out;
    for (const auto& [which, found] : listed) {
      if (found) {
        out[which.partition] = found->offset.value();
      } else {
        skip(which.partition, found.error());
      }
    }
    if (readable.empty()) return std::unexpected(last_failure_);
    return out;
  }

  /// Adds a warning if records lie behind the ends that a `read_committed` reader sees.
  void warn_of_open_transactions() {
    if (level_ != client::isolation::read_committed) return;
    std::map<topic_partition, client::offset_spec> wanted;
    for (const auto& [id, partition] : readable) wanted[{topic, id}] = client::offset_spec::latest();
    // In this order, records that arrive between the two requests make no difference.
    const auto written = admin_.list_offsets(wanted).get();
    const auto stable = admin_.list_offsets(wanted, level_).get();
    if (!written || !stable) return;
    std::vector<std::int32_t> held;
    for (const auto& [which, end] : *written) {
      if (end && stable->at(which) && stable->at(which)->offset < end->offset) held.push_back(which.partition.value());
    }
    if (held.empty()) return;
    warnings.push_back(fmt::format("Newer records wait behind an open transaction in partition{} {}.",
                                   held.size() == 1 ? "" : "s", fmt::join(held, ", ")));
  }

  std::string topic;
  std::string scope;
  std::vector<partition_id> all;
  scanned_partitions readable;
  sentences warnings;

 private:
  void skip(partition_id id, const error& why) {
    readable.erase(id);
    last_failure_ = {why.code, fmt::format("Partition {} can't be read: {}", id.value(), why.message)};
    warnings.push_back(last_failure_.message);
  }

  client::admin& admin_;
  client::isolation level_;
  error last_failure_;
};

result<record_cursor> find_start(const parameters& given, topic_selection& selection) {
  MOLDAU_TRY_ASSIGN(const std::string from, given.choice("from", {"latest", "earliest", "time", "offset"}));
  if (given.has("cursor")) return record_cursor::parse(given.text_or("cursor", ""), selection.scope);
  if ((given.has("time_ms") && from != "time") || (given.has("offset") && from != "offset")) {
    return fail(errc::invalid_argument, "'time_ms' goes with from=time, and 'offset' with from=offset.");
  }
  record_cursor out{.is_forwards = from != "latest"};
  if (from == "latest") {
    for (const partition_id id : selection.all) out.positions[id] = at_end;
  } else if (from == "time") {
    MOLDAU_TRY_ASSIGN(const std::int64_t time_ms, given.number("time_ms", 0, INT64_MAX));
    MOLDAU_TRY_ASSIGN(out.positions, selection.offsets_at(client::offset_spec::at(time_ms)));
    for (const partition_id id : selection.all) out.positions.try_emplace(id, at_end);
  } else if (from == "offset") {
    MOLDAU_TRY(given.text("partition"));
    MOLDAU_TRY_ASSIGN(const std::int64_t first, given.number("offset", 0, INT64_MAX));
    const auto& [id, partition] = *selection.readable.begin();
    out.positions[id] = std::min(first, partition.end_offset);
  }
  return out;
}

void place_at(const record_cursor& start, topic_selection& selection) {
  for (auto& [id, partition] : selection.readable) {
    const auto found = start.positions.find(id);
    std::int64_t position = found == start.positions.end() ? partition.start_offset : found->second;
    if (position == at_end) position = partition.end_offset;
    if (start.is_forwards && position < partition.start_offset) {
      selection.warnings.push_back(fmt::format("The records of partition {} before offset {} were deleted.", id.value(),
                                               partition.start_offset));
    }
    // A new leader may report a lower end for a moment. A tail that went back to it would repeat records.
    if (!start.is_forwards) position = std::min(position, partition.end_offset);
    partition.from = partition.to = std::max(position, partition.start_offset);
  }
}

/// `format` is the default for the key and the value.
result<record_decoder::settings> read_formats(const parameters& given) {
  MOLDAU_TRY_ASSIGN(const std::string format, given.choice("format", {"auto", "text", "hex"}));
  std::vector<std::string> choices = {"auto", "text", "hex", "schema"};
  choices.insert(choices.end(), number_formats.begin(), number_formats.end());
  record_decoder::settings out{.header_format = format, .topic = given.text_or("topic", "")};
  MOLDAU_TRY_ASSIGN(out.key_format, given.has("key_format") ? given.choice("key_format", choices) : format);
  MOLDAU_TRY_ASSIGN(out.value_format, given.has("value_format") ? given.choice("value_format", choices) : format);
  return out;
}

result<void> check_exported_whole(const scan_result& page) {
  const auto is_cut = [](const std::optional<shown_field>& field) { return field && field->is_truncated; };
  for (const shown_record& record : page.records) {
    if (!is_cut(record.key) && !is_cut(record.value) &&
        std::ranges::none_of(record.headers, [&](const auto& header) { return is_cut(header.second); })) {
      continue;
    }
    return fail(errc::message_too_large,
                fmt::format("The record at offset {} in partition {} is too large for the console's memory limit. "
                            "Export it with 'moldau consume --json'.",
                            record.offset, record.partition.value()));
  }
  return {};
}

json page_json(const scan_result& page, const record_cursor& start, const topic_selection& selection) {
  // A partition that can't be read keeps its position.
  record_cursor newer{.is_forwards = true, .positions = start.positions};
  record_cursor older{.is_forwards = false, .positions = start.positions};
  bool has_older = selection.readable.size() < selection.all.size();
  json partitions = json::array();
  for (const auto& [id, partition] : selection.readable) {
    newer.positions[id] = partition.to;
    older.positions[id] = partition.from;
    has_older = has_older || partition.from > partition.start_offset;
    partitions.push_back({{"partition", id.value()},
                          {"start_offset", exact(partition.start_offset)},
                          {"end_offset", exact(partition.end_offset)},
                          {"scanned_from", exact(partition.from)},
                          {"scanned_to", exact(partition.to)}});
  }
  json records = json::array();
  for (const shown_record& record : page.records) records.push_back(record_json(record));
  return {{"records", std::move(records)},
          {"newer", newer.to_text(selection.scope)},
          {"older", has_older ? json(older.to_text(selection.scope)) : json()},
          {"scanned", page.scanned},
          {"stopped", page.stopped},
          {"warnings", selection.warnings},
          {"partitions", std::move(partitions)}};
}

}  // namespace

record_browser::record_browser(options chosen, client::admin& admin, std::function<std::int64_t()> now_ms)
    : options_(std::move(chosen)), admin_(admin), now_ms_(std::move(now_ms)) {}

result<json> record_browser::list(const parameters& given) const {
  MOLDAU_TRY_ASSIGN(const std::int64_t limit, given.number("limit", 1, page_records_max, 50));
  MOLDAU_TRY_ASSIGN(record_decoder::settings shown, read_formats(given));
  MOLDAU_TRY_ASSIGN(const std::string is_whole, given.choice("whole", {"false", "true"}));
  const std::string filter = given.text_or("filter", "");
  if (filter.size() > filter_bytes_max) {
    return fail(errc::invalid_argument, fmt::format("A filter has at most {} bytes.", filter_bytes_max));
  }
  topic_selection selection(admin_, options_.consumer.isolation);
  MOLDAU_TRY(selection.open(given));
  MOLDAU_TRY_ASSIGN(const record_cursor start, find_start(given, selection));
  place_at(start, selection);

  shown.filter = filter;
  scan_limits limits{.matches = static_cast<std::size_t>(limit)};
  if (is_whole == "true") {
    shown.text_bytes_max = wire::decompressed_bytes_max / 4;
    shown.headers_max = SIZE_MAX;
    shown.is_for_export = true;
    (start.is_forwards ? limits.kept_bytes : limits.bytes) = export_page_bytes;
  }
  std::optional<record_where> where;
  if (given.has("where")) {
    where.emplace(given.text_or("where", ""), given.text_or("time_zone", ""), shown, options_.registry());
  }
  // Timestamps needn't grow with offsets, so older records may follow the first one of that time.
  MOLDAU_TRY_ASSIGN(const std::int64_t since_ms, given.number("time_ms", 0, INT64_MAX, INT64_MIN));
  shown.accepts = [&](const record_view& record) {
    return (!start.is_forwards || record.timestamp_ms >= since_ms) && (!where || where->accepts(record));
  };
  record_decoder decoder(std::move(shown), options_.registry());
  topic_reader reader(options_.consumer, selection.topic, where ? &*where : nullptr);
  const range_reader read = std::bind_front(&topic_reader::read, &reader);
  std::int64_t began_ms = now_ms_();
  bool has_engine = false;
  limits.is_late = [&] {
    // On a busy machine, loading the engine could take all of the time.
    if (where && where->has_engine() && !std::exchange(has_engine, true)) began_ms = now_ms_();
    if (where && !where->state()) return true;
    const bool is_failing = where && where->always_fails();
    return now_ms_() - began_ms >= (is_failing ? failing_search_timeout_ms : options_.consumer.client.api_timeout_ms);
  };
  const auto scan = start.is_forwards ? &scan_forwards : &scan_backwards;
  MOLDAU_TRY_ASSIGN(const scan_result page, scan(selection.readable, read, decoder, limits));
  if (where) MOLDAU_TRY(where->state());
  if (is_whole == "true") MOLDAU_TRY(check_exported_whole(page));
  if (!decoder.warning().empty()) selection.warnings.push_back(decoder.warning());
  if (where) where->add_warnings(selection.warnings);
  // A tail that gets records isn't stuck, and a busy topic always has an open transaction.
  if (page.records.empty() || !given.has("cursor")) selection.warn_of_open_transactions();
  return page_json(page, start, selection);
}

result<void> record_browser::read_one(const parameters& given,
                                      const std::function<void(partition_id, const record_view&)>& use) const {
  MOLDAU_TRY(given.text("partition"));
  MOLDAU_TRY_ASSIGN(const std::int64_t at, given.number("offset", 0, INT64_MAX));
  topic_selection selection(admin_, options_.consumer.isolation);
  MOLDAU_TRY(selection.open(given));
  const auto& [id, partition] = *selection.readable.begin();
  const auto missing = fail(errc::not_found, fmt::format("Partition {} has no record at offset {}.", id.value(), at));
  if (at < partition.start_offset || at >= partition.end_offset) return missing;

  offset_ranges ranges{{id, {.next = at, .stop = at + 1}}};
  bool is_found = false;
  const auto on_record = [&](partition_id of, const record_view& record) {
    use(of, record);
    is_found = true;
    return false;
  };
  const std::int64_t deadline_ms = now_ms_() + options_.consumer.client.api_timeout_ms;
  topic_reader reader(options_.consumer, selection.topic);
  MOLDAU_TRY(reader.read(ranges, {on_record, [&] { return now_ms_() >= deadline_ms; }}));
  if (is_found) return {};
  if (ranges.at(id).next > at) return missing;
  return fail(errc::timed_out, "The broker didn't send the record in time: see --timeout.");
}

result<json> record_browser::show(const parameters& given) const {
  MOLDAU_TRY_ASSIGN(record_decoder::settings shown, read_formats(given));
  shown.text_bytes_max = std::size_t{1024} * 1024;
  shown.headers_max = 1000;
  shown.checks_encoding = true;
  record_decoder decoder(std::move(shown), options_.registry());
  json out;
  MOLDAU_TRY(read_one(given, [&](partition_id id, const record_view& record) {
    out = record_json(decoder.decode(id, record).value());
  }));
  return out;
}

result<std::string> record_browser::download(const parameters& given) const {
  MOLDAU_TRY_ASSIGN(const std::string part, given.choice("part", {"value", "key"}));
  std::optional<std::string> out;
  bool is_secret = false;
  MOLDAU_TRY(read_one(given, [&](partition_id, const record_view& record) {
    is_secret = part == "value" && operations::holds_connect_secrets(record);
    if (const auto& bytes = part == "key" ? record.key : record.value) out.emplace(as_text(*bytes));
  }));
  if (is_secret) return fail(errc::topic_authorization_failed, std::string(operations::connect_secrets_refusal));
  if (!out) return fail(errc::not_found, fmt::format("The record's {} is null.", part));
  return *std::move(out);
}

}  // namespace moldau::console
