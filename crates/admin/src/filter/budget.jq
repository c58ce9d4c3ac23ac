# Replacements of functions whose work is not proportional to the size of their input.

def _contains($part): _charge_pairs($part) | contains($part);
def _has($key): _charge_pairs($key) | has($key);

# jaq's `test` panics if capture groups match out of order. The flags g and n repeat the search.
def _test($pattern; $flags):
  _charge_regex($pattern) | split_($pattern; $flags / "" - ["g", "n"] | add // "") | length > 1;
def _test($pattern): _test($pattern; "");

# Each comparison of objects sorts their keys.
def _scalar: if . < [] then . else error("expected a number or string") end;
def _min: map(_scalar) | min;
def _max: map(_scalar) | max;
