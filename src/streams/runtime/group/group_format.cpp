#include "streams/runtime/group/group_format.hpp"

#include <array>
#include <limits>
#include <string_view>
#include <utility>

#include "core/bytes/varint.hpp"
#include "core/wire/reader.hpp"
#include "core/wire/streams/subscription_info_data.hpp"
#include "core/wire/writer.hpp"

namespace moldau::streams {
namespace {

using wire::streams::subscription_info_data;

constexpr std::int16_t kafka_info_version = 11;
/// Version 2 appends the outlines.
constexpr std::int64_t extension_version = 2;
/// In Kafka's part, instead of the offset sum of a task that runs there.
constexpr std::int64_t running_task_sum = -2;

/// Numbers are zigzag varints: every member gets the whole layout, and the coordinator stores all of it in one record.
class info_writer {
 public:
  template <typename Number>
  void number(Number value) {
    std::array<std::byte, 10> buffer{};
    std::byte* const end = bytes::write_varint(buffer.data(), bytes::zigzag(static_cast<std::int64_t>(value)));
    out_.insert(out_.end(), buffer.data(), end);
  }
  void raw(bytes_view value) { out_.insert(out_.end(), value.begin(), value.end()); }
  void text(std::string_view value) {
    number(value.size());
    raw(as_bytes(value));
  }
  void task(task_id id) {
    number(id.subtopology);
    number(id.partition);
  }
  void outline(const topology_outline& of) {
    number(of.size());
    for (const subtopology_outline& each : of) {
      number(each.inputs);
      number(each.stores);
    }
  }
  [[nodiscard]] shared_bytes finish() const { return shared_bytes::copy_of(out_); }

 private:
  std::vector<std::byte> out_;
};

/// The first failure sticks, and later calls return zero.
class info_reader {
 public:
  explicit info_reader(bytes_view from) : in_(from) {}

  std::int64_t number(std::int64_t highest = std::numeric_limits<std::int64_t>::max()) {
    const std::int64_t value = in_.signed_varlong();
    if (value >= 0 && value <= highest) return value;
    in_.fail("a number is out of range");
    return 0;
  }
  std::int32_t small_number() { return static_cast<std::int32_t>(number(std::numeric_limits<std::int32_t>::max())); }
  bool flag() { return number(1) == 1; }
  /// Every element takes a byte at least.
  std::size_t count() { return static_cast<std::size_t>(number(static_cast<std::int64_t>(in_.remaining()))); }
  std::size_t index(std::size_t size) { return static_cast<std::size_t>(number(static_cast<std::int64_t>(size) - 1)); }
  template <typename Enum>
  Enum enumerator(Enum last) {
    return static_cast<Enum>(number(std::to_underlying(last)));
  }
  std::string text() { return std::string(as_text(in_.raw(count()))); }
  uuid process() { return in_.uuid(); }
  task_id task() { return {.subtopology = small_number(), .partition = small_number()}; }
  topology_outline outline() {
    const auto hash = [this] { return static_cast<std::uint32_t>(number(std::numeric_limits<std::uint32_t>::max())); };
    topology_outline out(count());
    for (subtopology_outline& each : out) each = {.inputs = hash(), .stores = hash()};
    return out;
  }
  [[nodiscard]] result<void> status() const { return in_.status(); }

 private:
  wire::reader in_;
};

}  // namespace

shared_bytes encode_subscription_info(const subscription_info& info) {
  subscription_info_data said{.version = kafka_info_version,
                              .latest_supported_version = kafka_info_version,
                              .process_id = info.process_id,
                              .unique_field = info.join_number};
  if (info.settings) said.user_end_point = as_bytes(info.settings->application_server);
  for (const auto& [task, sum] : info.stored) {
    said.task_offset_sums.push_back({.topic_group_id = task.subtopology,
                                     .partition = partition_id(task.partition),
                                     .offset_sum = info.current.contains(task) ? running_task_sum : sum,
                                     .named_topology = std::nullopt});
  }
  std::vector<std::byte> kafka_part(said.encoded_size(kafka_info_version));
  wire::writer to(kafka_part);
  said.encode(to, kafka_info_version);
  info_writer out;
  out.raw(kafka_part);
  if (!info.settings) return out.finish();
  out.number(extension_version);
  out.number(info.settings->standby_replicas);
  out.number(info.current.size());
  for (const task_id task : info.current) {
    out.task(task);
    out.number(info.stored.at(task));
  }
  out.number(info.copies.size());
  for (const auto& [task, copy] : info.copies) {
    out.task(task);
    out.number(std::to_underlying(copy.role));
    out.number(std::to_underlying(copy.progress));
  }
  out.outline(info.outline);
  return out.finish();
}

result<subscription_info> decode_subscription_info(bytes_view from) {
  wire::reader kafka_part(from);
  MOLDAU_TRY_ASSIGN(const auto said, subscription_info_data::decode(kafka_part, kafka_info_version));
  subscription_info out{.process_id = said.process_id, .join_number = said.unique_field};
  for (const auto& each : said.task_offset_sums) {
    const task_id task{each.topic_group_id, each.partition.value()};
    const bool is_running = each.offset_sum == running_task_sum;
    out.stored[task] = is_running ? 0 : each.offset_sum;
    if (is_running) out.current.insert(task);
  }
  if (kafka_part.remaining() == 0) return out;
  info_reader in(kafka_part.rest());
  in.number();  // The version.
  out.settings = member_settings{.application_server = std::string(as_text(said.user_end_point)),
                                 .standby_replicas = in.small_number()};
  for (std::size_t left = in.count(); left > 0; --left) {
    const task_id task = in.task();
    out.stored[task] = in.number();
  }
  for (std::size_t left = in.count(); left > 0; --left) {
    held_copy& copy = out.copies[in.task()];
    copy.role = in.enumerator(copy_role::incoming);
    copy.progress = in.enumerator(copy_progress::caught_up);
  }
  out.outline = in.outline();
  MOLDAU_TRY(in.status());
  return out;
}

shared_bytes encode_assignment_info(const assignment_info& info) {
  info_writer out;
  out.number(extension_version);
  out.number(info.is_balanced);
  out.number(info.needs_follow_up);
  out.number(info.settings.has_value());
  if (info.settings) {
    out.text(info.settings->application_server);
    out.number(info.settings->standby_replicas);
  }
  out.number(info.copies.size());
  for (const auto& [task, role] : info.copies) {
    out.task(task);
    out.number(std::to_underlying(role));
  }
  out.number(info.instances.size());
  for (const assignment_info::instance& each : info.instances) {
    out.raw(each.process_id.bytes());
    out.text(each.application_server);
  }
  out.number(info.tasks.size());
  for (const auto& [task, replicas] : info.tasks) {
    out.task(task);
    out.number(replicas.active ? *replicas.active + 1 : 0);
    out.number(replicas.copies.size());
    for (const std::size_t index : replicas.copies) out.number(index);
  }
  out.number(info.partitions.size());
  for (const auto& [topic, partitions] : info.partitions) {
    out.text(topic);
    out.number(partitions);
  }
  out.outline(info.leader_outline);
  out.outline(info.member_outline);
  return out.finish();
}

result<assignment_info> decode_assignment_info(bytes_view from) {
  info_reader in(from);
  const std::int64_t version = in.number();
  assignment_info out;
  out.is_balanced = in.flag();
  out.needs_follow_up = in.flag();
  if (in.flag()) {
    member_settings& settings = out.settings.emplace();
    settings.application_server = in.text();
    settings.standby_replicas = in.small_number();
  }
  for (std::size_t left = in.count(); left > 0; --left) {
    const task_id task = in.task();
    out.copies[task] = in.enumerator(copy_role::incoming);
  }
  for (std::size_t left = in.count(); left > 0; --left) {
    const uuid process = in.process();
    out.instances.push_back({process, in.text()});
  }
  for (std::size_t left = in.count(); left > 0; --left) {
    assignment_info::replicas& replicas = out.tasks[in.task()];
    if (const std::size_t active = in.index(out.instances.size() + 1); active > 0) replicas.active = active - 1;
    for (std::size_t copies = in.count(); copies > 0; --copies)
      replicas.copies.push_back(in.index(out.instances.size()));
  }
  for (std::size_t left = in.count(); left > 0; --left) {
    const std::string topic = in.text();
    out.partitions[topic] = in.small_number();
  }
  if (version >= 2) {
    out.leader_outline = in.outline();
    out.member_outline = in.outline();
  }
  MOLDAU_TRY(in.status());
  return out;
}

}  // namespace moldau::streams
