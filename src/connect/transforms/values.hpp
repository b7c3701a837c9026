#pragma once

#include <map>

#include "connect/data/date_format.hpp"
#include "connect/transforms/part.hpp"
#include "connect/transforms/surprises.hpp"

/// Transforms that change values into others.
namespace moldau::connect {

class cast : public part_transform, public surprise_warnings {
 public:
  [[nodiscard]] static config_definition definition();
  result<void> configure(const settings& with) override;

 protected:
  result<typed_value> change(typed_value part, record& whole) override;

 private:
  [[nodiscard]] result<value> cast_field(std::string_view name, const value& from, schema_type to);
  /// Debezium's dates and times are numbers, which would be cast to their digits.
  [[nodiscard]] value prepare(const schema& type, const value& from, schema_type to) const;

  std::map<std::string, schema_type, std::less<>> fields_;
  std::optional<schema_type> whole_;
  bool keeps_types_ = false;
  bool replaces_null_ = true;
  schema_memory schemas_;
};

class timestamp_converter : public part_transform, public surprise_warnings {
 public:
  [[nodiscard]] static config_definition definition();
  result<void> configure(const settings& with) override;

 protected:
  result<typed_value> change(typed_value part, record& whole) override;

 private:
  using precise_time = date_format::precise_time;

  [[nodiscard]] result<std::int64_t> to_ms(const value& from);
  /// These three are for `keeps_types_`, with which a time keeps its digits below a millisecond.
  [[nodiscard]] result<precise_time> to_precise_time(const schema& type, const value& from);
  [[nodiscard]] result<value> convert_exactly(const schema& type, const value& from);
  /// None if Connect's own type holds all values of the type `given`.
  [[nodiscard]] schema finer_schema(const schema& given) const;
  [[nodiscard]] result<value> converted_structure(const value& from, const schema& type);
  [[nodiscard]] result<value> from_ms(std::int64_t ms) const;
  /// `type` may be none.
  [[nodiscard]] result<value> converted(const schema& type, const value& from);
  [[nodiscard]] schema target_schema(const schema& given) const;

  std::string field_;
  std::string target_;
  date_format format_;
  /// Decides the century of two-digit years.
  std::int64_t configured_at_ms_ = 0;
  /// How many of the precision's units make a millisecond; -1000 for seconds.
  std::int64_t units_ = 1;
  /// A field's logical type gives its unit.
  bool keeps_types_ = false;
  bool replaces_null_ = true;
  schema_memory schemas_;
};

class set_schema_metadata : public part_transform {
 public:
  [[nodiscard]] static config_definition definition();
  result<void> configure(const settings& with) override;

 protected:
  result<typed_value> change(typed_value part, record& whole) override;

 private:
  std::optional<std::string> name_;
  std::optional<std::int32_t> version_;
  bool replaces_null_ = true;
  schema_memory schemas_;
};

}  // namespace moldau::connect
