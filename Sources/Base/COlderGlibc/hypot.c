// swift-numerics and Foundation call hypot and hypotf, whose default symbol version is that of glibc 2.35. These
// definitions take their place, and call the same functions by the names that glibc has had since 2.27.

double hypotf64(double, double);
float hypotf32(float, float);

__attribute__((visibility("hidden"))) double hypot(double x, double y) { return hypotf64(x, y); }
__attribute__((visibility("hidden"))) float hypotf(float x, float y) { return hypotf32(x, y); }
