#include "python/binding/json_objects.hpp"

#include <fmt/format.h>

#include <charconv>
#include <cmath>

#include "core/values/json.hpp"
#include "python/binding/json_text.hpp"

namespace moldau::python {
namespace {

/// No formatter writes these: its carriage returns are followed by line feeds.
constexpr std::string_view tuple_or_decimal_mark = "\t\r";
constexpr std::string_view float_mark = "\r\r";

/// `value` lies in `marked_document`, unless that is empty.
bool has_mark(std::string_view marked_document, std::string_view value, std::string_view mark) {
  return !marked_document.empty() && std::string_view(marked_document.data(), value.data()).ends_with(mark);
}

object read_json_string(std::string_view json) {
  if (const auto plain = plain_string(json)) return make_str(*plain);
  const auto unescaped = values::parse_json(json);
  if (!unescaped) throw streams::record_refused(errc::malformed, "a JSON string has half of a surrogate pair");
  return make_str(unescaped->text());
}

object read_json_number(std::string_view json, bool uses_floats) {
  const char* const end = json.data() + json.size();
  std::int64_t whole = 0;
  const auto read = std::from_chars(json.data(), end, whole);
  if (read.ptr == end && read.ec == std::errc()) return make_int(whole);
  if (read.ptr == end) return object::steal(PyLong_FromString(std::string(json).c_str(), nullptr, 10));
  if (!uses_floats) return python_support().json_number(make_str(json));
  double number = 0;
  if (std::from_chars(json.data(), end, number).ec != std::errc()) {
    throw streams::record_refused(errc::malformed, fmt::format("the number {:.40} doesn't fit in a float", json));
  }
  return object::steal(PyFloat_FromDouble(number));
}

object read_json_value(json_cursor& from, bool uses_floats, std::string_view marked_document) {
  const std::string_view whole = marked_document.empty() ? std::string_view() : json_cursor(from).take_value();
  if (from.take('{')) {
    object out = object::steal(PyDict_New());
    while (!from.take('}')) {
      from.take(',');
      const object name = read_json_string(from.take_value());
      from.take(':');
      checked(PyDict_SetItem(out.get(), name.get(), read_json_value(from, uses_floats, marked_document).get()));
    }
    return out;
  }
  if (from.take('[')) {
    object out = make_list();
    while (!from.take(']')) {
      from.take(',');
      append(out, read_json_value(from, uses_floats, marked_document));
    }
    return has_mark(marked_document, whole, tuple_or_decimal_mark) ? object::steal(PyList_AsTuple(out.get())) : out;
  }
  const std::string_view json = from.take_value();
  const char first = json.at(0);
  if (first == '"') return read_json_string(json);
  if (first == 'n') return none();
  if (first == 't' || first == 'f') return make_bool(first == 't');
  if (has_mark(marked_document, json, tuple_or_decimal_mark)) return python_support().json_number(make_str(json));
  return read_json_number(json, uses_floats || has_mark(marked_document, json, float_mark));
}

[[noreturn]] void refuse_as_json(std::string_view what) {
  throw streams::record_refused(errc::malformed, fmt::format("JSON can't hold {}", what));
}

void write_json_object(const object& dict, const object& convert, json_types types, std::string& to, int depth) {
  to += '{';
  PyObject* raw_name = nullptr;
  PyObject* raw_item = nullptr;
  for (Py_ssize_t position = 0; PyDict_Next(dict.get(), &position, &raw_name, &raw_item) != 0;) {
    const object name = object::borrow(raw_name);
    if (!PyUnicode_Check(raw_name))
      refuse_as_json(fmt::format("a dict with a key of type {}: use str", name.type_name()));
    if (to.back() != '{') to += ',';
    values::append_json_string(to, name.text());
    to += ':';
    write_json(object::borrow(raw_item), convert, types, to, depth + 1);
  }
  to += '}';
}

void write_json_integer(const object& value, std::string& to) {
  int overflow = 0;
  const long long small = PyLong_AsLongLongAndOverflow(value.get(), &overflow);
  if (overflow == 0) {
    to += fmt::format_int(small).c_str();
  } else {
    to += object::steal(PyNumber_ToBase(value.get(), 10)).text();
  }
}

/// Such as a member of an enum, or a NamedTuple.
bool is_subclass_of_built_in(PyObject* raw) {
  if (PyUnicode_Check(raw)) return !PyUnicode_CheckExact(raw);
  if (PyLong_Check(raw)) return !PyLong_CheckExact(raw) && !PyBool_Check(raw);
  if (PyList_Check(raw) || PyTuple_Check(raw)) return !PyList_CheckExact(raw) && !PyTuple_CheckExact(raw);
  return PyFloat_Check(raw) && !PyFloat_CheckExact(raw);
}

void write_json_decimal(const object& value, json_types types, std::string& to) {
  const object text = object::steal(PyObject_Str(value.get()));
  if (!is_json(text.text())) refuse_as_json(fmt::format("the Decimal {}", text.text()));
  // A serde of floats is chosen to get JSON's own numbers as floats.
  const bool changes_type = types.uses_floats ? !value.is_instance(python_support().json_number)
                                              : text.text().find_first_of(".Ee") == std::string_view::npos;
  if (types.has_marks && changes_type) to += tuple_or_decimal_mark;
  to += text.text();
}

}  // namespace

object read_json(std::string_view json, json_types types) {
  json_cursor cursor(json);
  return read_json_value(cursor, types.uses_floats, types.has_marks && may_have_type_marks(json) ? json : "");
}

void write_json(const object& value, const object& convert, json_types types, std::string& to, int depth) {
  PyObject* const raw = value.get();
  if (depth >= json_nesting_max) refuse_as_json(fmt::format("more than {} levels of nesting", json_nesting_max));
  if (types.has_marks && is_subclass_of_built_in(raw)) {
    write_json(convert(value), convert, types, to, depth + 1);
  } else if (PyUnicode_Check(raw)) {
    values::append_json_string(to, value.text());
  } else if (value.is_none() || PyBool_Check(raw)) {
    to += value.is_none() ? "null" : raw == Py_True ? "true" : "false";
  } else if (PyLong_Check(raw)) {
    write_json_integer(value, to);
  } else if (PyDict_CheckExact(raw)) {
    write_json_object(value, convert, types, to, depth);
  } else if (PyList_Check(raw) || PyTuple_Check(raw)) {
    if (types.has_marks && PyTuple_Check(raw)) to += tuple_or_decimal_mark;
    to += '[';
    for (const object& item : value.items()) {
      if (to.back() != '[') to += ',';
      write_json(item, convert, types, to, depth + 1);
    }
    to += ']';
  } else if (PyFloat_Check(raw)) {
    const double number = PyFloat_AsDouble(raw);
    if (!std::isfinite(number)) refuse_as_json(fmt::format("the float {}", number));
    if (types.has_marks && !types.uses_floats) to += float_mark;
    append_float(to, number);
  } else if (value.is_instance(python_support().decimal)) {
    write_json_decimal(value, types, to);
  } else {
    write_json(convert(value), convert, types, to, depth + 1);
  }
}

}  // namespace moldau::python
