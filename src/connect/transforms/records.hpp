#pragma once

#include <string>
#include <vector>

#include "connect/data/date_format.hpp"
#include "connect/transforms/part.hpp"
#include "core/values/java_pattern.hpp"

/// Transforms of whole records (headers, topics), and the predicates.
namespace moldau::connect {

class drop_headers : public transform {
 public:
  [[nodiscard]] static config_definition definition();
  result<void> configure(const settings& with) override;
  result<std::optional<record>> apply(record in) override;

 private:
  std::vector<std::string> names_;
};

class insert_header : public transform {
 public:
  [[nodiscard]] static config_definition definition();
  result<void> configure(const settings& with) override;
  result<std::optional<record>> apply(record in) override;

 private:
  header added_;
};

class header_from : public part_transform {
 public:
  [[nodiscard]] static config_definition definition();
  result<void> configure(const settings& with) override;

 protected:
  result<typed_value> change(typed_value part, record& whole) override;

 private:
  std::vector<std::string> fields_;
  std::vector<std::string> headers_;
  bool moves_ = false;
  bool replaces_null_ = true;
  schema_memory schemas_;
};

/// Drops every record: used with a predicate.
class filter : public transform {
 public:
  [[nodiscard]] static config_definition definition() { return {}; }
  result<void> configure(const settings&) override { return {}; }
  result<std::optional<record>> apply(record) override { return std::nullopt; }
};

class regex_router : public transform {
 public:
  [[nodiscard]] static config_definition definition();
  result<void> configure(const settings& with) override;
  result<std::optional<record>> apply(record in) override;

 private:
  values::java_pattern pattern_;
  std::string replacement_;
};

class timestamp_router : public transform {
 public:
  [[nodiscard]] static config_definition definition();
  result<void> configure(const settings& with) override;
  result<std::optional<record>> apply(record in) override;

 private:
  std::string topic_format_;
  date_format timestamp_format_;
};

class has_header_key : public predicate {
 public:
  [[nodiscard]] static config_definition definition();
  result<void> configure(const settings& with) override;
  result<bool> test(const record& of) override;

 private:
  std::string name_;
};

class record_is_tombstone : public predicate {
 public:
  [[nodiscard]] static config_definition definition() { return {}; }
  result<void> configure(const settings&) override { return {}; }
  result<bool> test(const record& of) override { return of.value.is_null(); }
};

class topic_name_matches : public predicate {
 public:
  [[nodiscard]] static config_definition definition();
  result<void> configure(const settings& with) override;
  result<bool> test(const record& of) override;

 private:
  values::java_pattern pattern_;
};

}  // namespace moldau::connect
