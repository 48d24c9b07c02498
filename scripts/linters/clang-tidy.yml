# Left out:
# - easily-swappable-parameters flags any two neighbours of one type.
# - implicit-widening flags every product of constants, such as 5 * MS.
# - reserved-identifier flags _GNU_SOURCE and the linker's __wrap_ names.
# - DeprecatedOrUnsafeBufferHandling asks for C11's Annex K, which glibc and musl lack.
Checks: >
  bugprone-*,
  clang-analyzer-*,
  performance-*,
  portability-*,
  misc-redundant-expression,
  readability-braces-around-statements,
  readability-inconsistent-declaration-parameter-name,
  readability-misleading-indentation,
  -bugprone-easily-swappable-parameters,
  -bugprone-implicit-widening-of-multiplication-result,
  -bugprone-reserved-identifier,
  -clang-analyzer-security.insecureAPI.DeprecatedOrUnsafeBufferHandling
WarningsAsErrors: '*'
