#pragma once

#include <map>
#include <set>

#include "connect/transforms/field_protection.hpp"
#include "connect/transforms/part.hpp"
#include "core/values/placeholder.hpp"

/// Transforms that add, take away and move fields. What they do with null, defaults and missing fields is Kafka's.
namespace moldau::connect {

class replace_field : public part_transform, public field_protection {
 public:
  [[nodiscard]] static config_definition definition();
  result<void> configure(const settings& with) override;
  [[nodiscard]] const std::set<std::string, std::less<>>& protected_fields() const override { return excluded_; }
  [[nodiscard]] bool protects_key() const override { return is_key_; }

 protected:
  result<typed_value> change(typed_value part, record& whole) override;

 private:
  [[nodiscard]] bool keeps(std::string_view name) const;
  [[nodiscard]] std::string renamed(std::string_view name) const;
  [[nodiscard]] result<typed_value> remove_nested(typed_value part);

  /// The excluded paths, each with the schemas that lack its field.
  std::map<std::string, schema_memory> nested_;
  std::set<std::string, std::less<>> excluded_;
  std::set<std::string, std::less<>> included_;
  std::map<std::string, std::string, std::less<>> renames_;
  bool replaces_null_ = true;
  schema_memory schemas_;
};

class insert_field : public part_transform {
 public:
  [[nodiscard]] static config_definition definition();
  result<void> configure(const settings& with) override;

 protected:
  result<typed_value> change(typed_value part, record& whole) override;

 private:
  struct added {
    std::string name;
    schema type;
    std::function<value(const record&)> get;
  };
  void add(const settings& with, std::string_view key, const schema& type, std::function<value(const record&)> get);

  std::vector<added> added_;
  bool needs_offset_ = false;
  bool keeps_types_ = false;
  bool replaces_null_ = true;
  schema_memory schemas_;
};

class extract_field : public part_transform {
 public:
  [[nodiscard]] static config_definition definition();
  result<void> configure(const settings& with) override;

 protected:
  result<typed_value> change(typed_value part, record& whole) override;

 private:
  std::vector<std::string> path_;
  bool replaces_null_ = true;
};

class hoist_field : public part_transform {
 public:
  [[nodiscard]] static config_definition definition();
  result<void> configure(const settings& with) override;

 protected:
  result<typed_value> change(typed_value part, record& whole) override;

 private:
  std::string field_;
  schema_memory schemas_;
};

class flatten : public part_transform {
 public:
  [[nodiscard]] static config_definition definition();
  result<void> configure(const settings& with) override;

 protected:
  result<typed_value> change(typed_value part, record& whole) override;

 private:
  [[nodiscard]] std::string joined(const std::string& prefix, std::string_view name) const;
  [[nodiscard]] result<void> add_fields(schema_parts& to, const schema& from, const std::string& prefix,
                                        bool is_optional, const value& defaults) const;
  [[nodiscard]] result<void> add_values(std::vector<value>& to, const schema& type, const value& from) const;
  [[nodiscard]] result<void> add_entries(std::vector<value::entry>& to, const value& from,
                                         const std::string& prefix) const;

  std::string delimiter_;
  bool replaces_null_ = true;
  /// A map or a decimal without a fixed scale stays one field, as an array does.
  bool keeps_maps_ = false;
  schema_memory schemas_;
};

class mask_field : public part_transform, public field_protection {
 public:
  [[nodiscard]] static config_definition definition();
  result<void> configure(const settings& with) override;
  [[nodiscard]] const std::set<std::string, std::less<>>& protected_fields() const override { return fields_; }
  [[nodiscard]] bool protects_key() const override { return is_key_; }

 protected:
  result<typed_value> change(typed_value part, record& whole) override;

 private:
  [[nodiscard]] result<value> masked(const value& what) const;
  [[nodiscard]] result<value> mask_paths(value whole) const;

  std::set<std::string, std::less<>> fields_;
  std::string replacement_;
  bool replaces_null_ = true;
  schema_memory schemas_;
};

class value_to_key : public transform {
 public:
  [[nodiscard]] static config_definition definition();
  result<void> configure(const settings& with) override;
  result<std::optional<record>> apply(record in) override;

 private:
  std::vector<std::string> fields_;
  values::value_placeholder placeholder_;
  bool replaces_null_ = true;
  schema_memory schemas_;
};

}  // namespace moldau::connect
