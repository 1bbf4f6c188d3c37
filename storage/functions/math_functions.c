/* SQL's transcendental functions with the same result on every machine of an architecture.
 *
 * SQLite asks the C library, whose double functions come in variants that it chooses by the CPU (with and
 * without fused multiply-add) and that differ between its releases; measured on glibc 2.36, all but sqrt give
 * other last bits in some places when the CPU has no FMA. Here they are computed with 64-bit mantissas, by
 * code that has no variants, and rounded to double once, which hides what little may differ. NULL and domain
 * rules are those of SQLite's own. */
#include "storage/functions/functions.h"

#include <math.h>
#include <stdint.h>

#include "base/object.h"

/* The functions of the C library come as the data of those of SQL. */
typedef long double (*function_of_one)(long double);
typedef long double (*function_of_two)(long double, long double);
typedef double (*exact_function)(double);

static bool number(sqlite3_value *value, long double *ret_number)
{
    int type = sqlite3_value_numeric_type(value);

    if (type != SQLITE_INTEGER && type != SQLITE_FLOAT) {
        return false;
    }
    *ret_number = sqlite3_value_double(value);
    return true;
}

static void sql_unary(sqlite3_context *context, UNUSED int n, sqlite3_value **arguments)
{
    function_of_one call = (function_of_one)sqlite3_user_data(context);
    long double x;

    if (number(arguments[0], &x)) {
        sqlite3_result_double(context, (double)call(x));
    }
}

static void sql_binary(sqlite3_context *context, UNUSED int n, sqlite3_value **arguments)
{
    function_of_two call = (function_of_two)sqlite3_user_data(context);
    long double x, y;

    if (number(arguments[0], &x) && number(arguments[1], &y)) {
        sqlite3_result_double(context, (double)call(x, y));
    }
}

/* NULL for what is not positive. */
static void sql_logarithm(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    long double x;

    if (number(arguments[0], &x) && x > 0) {
        sql_unary(context, n, arguments);
    }
}

/* log(B, X): of X to the base B, which is above 1. */
static void sql_logarithm_to_base(sqlite3_context *context, UNUSED int n, sqlite3_value **arguments)
{
    long double base, x;

    if (number(arguments[0], &base) && base > 1 && (x = sqlite3_value_double(arguments[1])) > 0) {
        sqlite3_result_double(context, (double)(logl(x) / logl(base)));
    }
}

int math_functions_attach(sqlite3 *db, struct error *e)
{
    static const struct sql_function inexact[] = {
        {"acos", 1, sql_unary, acosl, 0},
        {"acosh", 1, sql_unary, acoshl, 0},
        {"asin", 1, sql_unary, asinl, 0},
        {"asinh", 1, sql_unary, asinhl, 0},
        {"atan", 1, sql_unary, atanl, 0},
        {"atanh", 1, sql_unary, atanhl, 0},
        {"cos", 1, sql_unary, cosl, 0},
        {"cosh", 1, sql_unary, coshl, 0},
        {"exp", 1, sql_unary, expl, 0},
        {"sin", 1, sql_unary, sinl, 0},
        {"sinh", 1, sql_unary, sinhl, 0},
        {"tan", 1, sql_unary, tanl, 0},
        {"tanh", 1, sql_unary, tanhl, 0},
        {"atan2", 2, sql_binary, atan2l, 0},
        {"pow", 2, sql_binary, powl, 0},
        {"power", 2, sql_binary, powl, 0},
        {"ln", 1, sql_logarithm, logl, 0},
        {"log", 1, sql_logarithm, log10l, 0},
        {"log10", 1, sql_logarithm, log10l, 0},
        {"log2", 1, sql_logarithm, log2l, 0},
        {"log", 2, sql_logarithm_to_base, NULL, 0},
    };

    return function_list_add(db, inexact, sizeof inexact / sizeof inexact[0], FUNCTION_PURE, e);
}

/* ---- those that are exact ---- */

static double degrees(double x)
{
    return x * (180.0 / M_PI);
}

static double radians(double x)
{
    return x * (M_PI / 180.0);
}

/* Integers stay integers. */
static void sql_whole(sqlite3_context *context, UNUSED int n, sqlite3_value **arguments)
{
    exact_function call = (exact_function)sqlite3_user_data(context);
    int type = sqlite3_value_numeric_type(arguments[0]);

    if (type == SQLITE_INTEGER) {
        sqlite3_result_int64(context, sqlite3_value_int64(arguments[0]));
    } else if (type == SQLITE_FLOAT) {
        sqlite3_result_double(context, call(sqlite3_value_double(arguments[0])));
    }
}

static void sql_real(sqlite3_context *context, UNUSED int n, sqlite3_value **arguments)
{
    exact_function call = (exact_function)sqlite3_user_data(context);
    long double x;

    if (number(arguments[0], &x)) {
        sqlite3_result_double(context, call((double)x));
    }
}

static void sql_mod(sqlite3_context *context, UNUSED int n, sqlite3_value **arguments)
{
    long double x, y;

    if (number(arguments[0], &x) && number(arguments[1], &y)) {
        sqlite3_result_double(context, fmod((double)x, (double)y));
    }
}

static void sql_sign(sqlite3_context *context, UNUSED int n, sqlite3_value **arguments)
{
    long double x;

    if (number(arguments[0], &x)) {
        sqlite3_result_int(context, (x > 0) - (x < 0));
    }
}

static void sql_pi(sqlite3_context *context, UNUSED int n, UNUSED sqlite3_value **arguments)
{
    sqlite3_result_double(context, M_PI);
}

static void sql_abs(sqlite3_context *context, UNUSED int n, sqlite3_value **arguments)
{
    int type = sqlite3_value_type(arguments[0]);
    sqlite3_int64 integer = type == SQLITE_INTEGER ? sqlite3_value_int64(arguments[0]) : 0;

    if (integer == INT64_MIN) {
        sqlite3_result_error(context, "integer overflow", -1);
    } else if (type == SQLITE_INTEGER) {
        sqlite3_result_int64(context, integer < 0 ? -integer : integer);
    } else if (type != SQLITE_NULL) {
        double x = sqlite3_value_double(arguments[0]);
        sqlite3_result_double(context, x < 0 ? -x : x);
    }
}

int math_functions_restore(sqlite3 *db, struct error *e)
{
    static const struct sql_function exact[] = {
        {"abs", 1, sql_abs, NULL, 0},         {"mod", 2, sql_mod, NULL, 0},
        {"pi", 0, sql_pi, NULL, 0},           {"sign", 1, sql_sign, NULL, 0},
        {"ceil", 1, sql_whole, ceil, 0},      {"ceiling", 1, sql_whole, ceil, 0},
        {"floor", 1, sql_whole, floor, 0},    {"trunc", 1, sql_whole, trunc, 0},
        {"degrees", 1, sql_real, degrees, 0}, {"radians", 1, sql_real, radians, 0},
        {"sqrt", 1, sql_real, sqrt, 0},
    };

    return function_list_add(db, exact, sizeof exact / sizeof exact[0], FUNCTION_PURE, e);
}
