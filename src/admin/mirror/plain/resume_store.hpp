#pragma once

#include <map>
#include <string>

#include "admin/mirror/plain/delivery_tracker.hpp"
#include "admin/mirror/plain/plain_topics.hpp"
#include "admin/mirror/site.hpp"
#include "admin/mirror/topics.hpp"

namespace moldau::mirror {

/// By the partitions of the copies.
using resume_points = std::map<topic_partition, resume_point>;

/// The remedies for a source topic whose copy can't be continued.
[[nodiscard]] std::string advise_new_copy(const std::string& topic);

/// Keeps a plain mirror's resume points at the destination, as the offsets of a group without members. The offset is
/// the source's, and its metadata has the rest. One call at a time.
class resume_store {
 public:
  resume_store(site& source, site& destination, std::string group)
      : source_(source), destination_(destination), group_(std::move(group)) {}

  /// For the copies of these topics, whose names begin with `prefix`. Leaves out the points of deleted copies.
  /// A point stays valid if either topic was moved or restored with its offsets.
  /// Errors: `invalid_argument` for a point of another cluster or topic.
  [[nodiscard]] rt::task<result<resume_points>> read(const topic_table& sources, const std::string& prefix,
                                                     const copy_ids& copies);
  /// Leaves out topics that the coordinator doesn't know. Errors: `fenced_instance_id` if another mirror has written.
  [[nodiscard]] rt::task<result<void>> write(const resume_points& points);
  /// `write`, repeated until the coordinator knows every topic.
  [[nodiscard]] rt::task<result<void>> write_all(resume_points points);

 private:
  [[nodiscard]] result<resume_point> parse(const topic_partition& target, const client::committed_offset& stored,
                                           const std::string& source_name, topic_id source_id,
                                           bool has_source_moved) const;

  site& source_;
  site& destination_;
  std::string group_;
  std::map<topic_partition, client::committed_offset> written_;
};

/// Chooses the resume points to write: new and changed ones, and the others once an hour, because brokers delete an
/// offset after `offsets.retention.minutes`.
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

}  // namespace moldau::mirror
