#include "streams/operators/exceptions.hpp"

#include <fmt/format.h>

#include <exception>

#include "core/base/assert.hpp"

namespace moldau::streams {

std::string current_exception_text() {
  try {
    throw;
  } catch (const std::exception& thrown) {
    return thrown.what();
  } catch (const base::broken_invariant& broken) {
    return fmt::format("a defect in moldau: {} doesn't hold at {}:{}", broken.condition, broken.where.file_name(),
                       broken.where.line());
  } catch (const char* text) {
    return text;
  } catch (const std::string& text) {
    return text;
  } catch (...) {
    return "an exception that is no std::exception";
  }
}

bool is_broken_invariant() {
  try {
    throw;
  } catch (const base::broken_invariant&) {
    return true;
  } catch (...) {
    return false;
  }
}

}  // namespace moldau::streams
