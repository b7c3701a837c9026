#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "cli/commands.hpp"
#include "data/java_pattern.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/client/consumer.hpp"
#include "moldau/client/producer.hpp"
#include "moldau/core/record.hpp"

/// The parts of `moldau mirror`.
///
/// How far the copying has come is kept at the destination, as offsets of a group without members: for a partition of
/// the copy the next offset of the source, and beside it where the copy ended then. What a killed run wrote behind that
/// is read again from the copy, and skipped when the source brings it: nothing is lost, and nothing copied twice.
namespace moldau::cli::mirroring {

/// How long a new topic may take until all brokers of its cluster know it.
inline constexpr std::chrono::nanoseconds new_topic_time = std::chrono::seconds(30);

/// One cluster's client properties: the shared ones or its own file, and then its own properties.
[[nodiscard]] result<client::properties> properties_of_side(const context& in, const std::string& servers,
                                                            const std::string& own_file,
                                                            const std::vector<std::string>& own_properties);

/// What the clients of both sides are told.
struct mirror_options {
  /// What isn't a consumer's own goes for the side's admin client too.
  client::consumer_options source;
  client::consumer_options destination;
  client::producer_options producer;

  /// Errors: `errc::invalid_argument` with the mistakes of both sides.
  [[nodiscard]] static result<mirror_options> make(const context& in, const mirror_arguments& told);
};

/// One side: how to read from it, and who it is.
struct side {
  client::consumer_options reader;
  client::admin admin;
  std::string cluster_id;
  std::size_t brokers = 0;

  [[nodiscard]] static result<side> connect(client::consumer_options reader);
};

/// A topic and its copy, which has at least as many partitions.
struct copied_topic {
  std::string source;
  topic_id source_id;
  std::string target;
  std::size_t partitions = 0;
};

/// Which topics are copied.
class selection {
 public:
  /// Errors: `errc::invalid_argument` for a pattern that is none, or where nothing is selected.
  [[nodiscard]] static result<selection> make(const mirror_arguments& told);

  /// What there is to copy now. Topics that aren't at the destination yet are made there, with the source's partitions
  /// and properties; those with fewer partitions grow.
  [[nodiscard]] result<std::vector<copied_topic>> prepare(side& source, side& destination) const;
  /// `prepare`, repeated until no broker of the source knows newer topics or leaders, or the client's timeout has
  /// passed.
  [[nodiscard]] result<std::vector<copied_topic>> prepare_confirmed(side& source, side& destination) const;

 private:
  [[nodiscard]] result<bool> includes(const std::string& topic) const;
  /// Within one cluster a copy must not be copied again.
  [[nodiscard]] bool is_own_copy(const std::string& topic, const side& source, const side& destination) const;
  [[nodiscard]] result<std::vector<std::string>> names(client::admin& source) const;
  [[nodiscard]] result<void> make_missing(side& source, side& destination, std::vector<copied_topic>& all,
                                          const std::map<std::string, std::size_t>& replicas) const;

  const mirror_arguments* told_ = nullptr;
  std::vector<data::java_pattern> patterns_;
  std::vector<data::java_pattern> excluded_;
};

/// What a copy is made with, given the properties of the topic at the source.
[[nodiscard]] std::map<std::string, std::string> properties_of_copy(const std::string& topic,
                                                                    const std::vector<client::config_entry>& source);

/// How far a partition's copy has come: all below `source_next` lies in the copy below `target_end`.
struct resume_point {
  offset source_next;
  offset target_end;
  topic_id source_id;
};

/// Keeps resume points in the destination's group, by the copy's partition.
class resume_store {
 public:
  resume_store(client::admin& destination, std::string group, std::string source_cluster);

  /// Errors: `errc::invalid_argument` for points of another cluster or topic.
  [[nodiscard]] result<std::map<topic_partition, resume_point>> read(const std::vector<copied_topic>& of);
  /// Leaves out topics that the group's broker doesn't know. Errors: `errc::fenced_instance_id` when another mirror has
  /// written meanwhile.
  [[nodiscard]] result<void> write(const std::map<topic_partition, resume_point>& points);
  /// Whether the group has a point for it, as far as is known here.
  [[nodiscard]] bool has(const topic_partition& target) const { return written_.contains(target); }

 private:
  [[nodiscard]] std::string metadata_of(const resume_point& point) const;

  client::admin& destination_;
  std::string group_;
  std::string source_cluster_;
  std::map<topic_partition, client::committed_offset> written_;
};

/// Which resume points are to be written: new and changed ones, and all others once an hour, for brokers forget offsets
/// that nobody has written for `offsets.retention.minutes`.
class written_points {
 public:
  void wrote(const topic_partition& target, const resume_point& point, std::int64_t now_ns);
  void forget(const topic_partition& target) { all_.erase(target); }
  [[nodiscard]] bool is_due(const topic_partition& target, const resume_point& point, std::int64_t now_ns) const;

 private:
  struct written {
    resume_point point;
    std::int64_t at_ns = 0;
  };
  std::map<topic_partition, written> all_;
};

/// What the end of a copy holds, to know it again when the source brings it.
///
/// A record that is missing is copied again, and with it all that the source has behind it: otherwise it would stand
/// behind newer ones.
class copied_tail {
 public:
  /// A compacted copy may have lost records that were in it, so there this holds for each key by itself.
  explicit copied_tail(bool is_compacted = false) : is_compacted_(is_compacted) {}

  void add(const record_view& record);
  /// Whether the record is there; each is found as often as it is.
  [[nodiscard]] bool take(const record_view& record);
  [[nodiscard]] bool empty() const { return left_ == 0; }
  void clear();

 private:
  [[nodiscard]] bool take_in_order(const record_view& record);

  bool is_compacted_;
  std::unordered_map<std::uint64_t, std::uint32_t> counts_;
  /// Of a compacted copy instead: the records of each key, in their order.
  std::unordered_map<std::uint64_t, std::deque<std::uint64_t>> by_key_;
  std::uint64_t left_ = 0;
};

/// A partition on its way. Progress is told on the producer's thread, all else on the copying one's.
class lane {
 public:
  lane(topic_partition source, topic_partition target, resume_point begin)
      : source_(std::move(source)), target_(std::move(target)), position_(begin.source_next), reached_(begin) {}

  [[nodiscard]] const topic_partition& source() const { return source_; }
  [[nodiscard]] const topic_partition& target() const { return target_; }
  /// The next offset to read.
  [[nodiscard]] offset position() const { return position_; }
  void move_to(offset position);

  /// The records that the copy holds behind the resume point, up to `target_end`; of the source's below `until`.
  void set_tail(copied_tail tail, offset target_end, offset until);
  /// Whether the copy has it already.
  [[nodiscard]] bool is_copied(const record_view& record) { return !tail_.empty() && tail_.take(record); }

  void sent(std::size_t bytes);
  void skipped() { ++skipped_; }
  /// All of the source's below `next` was sent or skipped.
  void finished_batch(offset next);
  /// A record of this partition lies at `at` of the copy (-1: somewhere before what follows).
  void delivered(offset at);
  /// A record of this partition isn't in the copy: the resume point stays before it, whatever else is delivered.
  void failed();
  /// How far it has come.
  [[nodiscard]] resume_point reached();

  struct amount {
    std::uint64_t records = 0;
    std::uint64_t bytes = 0;
  };
  [[nodiscard]] const amount& sent() const { return sent_; }
  /// Once all reports are in. After a failure, up to where the next run goes on.
  [[nodiscard]] amount copied();
  [[nodiscard]] std::uint64_t already_there() const { return skipped_; }

  /// Where the source ends, as far as is known.
  offset source_end{0};
  /// With --once: where to stop, and whether it has.
  std::optional<offset> stop_at;
  bool is_done = false;

 private:
  struct mark {
    amount sent;
    offset next;
  };
  void settle();

  topic_partition source_;
  topic_partition target_;
  offset position_;
  copied_tail tail_;
  offset tail_end_{0};
  offset tail_until_{0};
  amount sent_;
  std::uint64_t skipped_ = 0;

  std::mutex mutex_;
  std::uint64_t delivered_ = 0;
  bool has_failed_ = false;
  offset last_target_end_{0};
  std::deque<mark> marks_;
  amount settled_;
  resume_point reached_;
};

/// Those of the topics that are compacted.
[[nodiscard]] result<std::set<std::string>> compacted_topics(client::admin& of, const std::set<std::string>& topics);

/// Reads the ends of the copies from the given offsets on.
[[nodiscard]] result<std::map<topic_partition, copied_tail>> read_tails(side& destination,
                                                                        std::map<topic_partition, offset> from,
                                                                        const std::map<topic_partition, offset>& ends);

}  // namespace moldau::cli::mirroring
