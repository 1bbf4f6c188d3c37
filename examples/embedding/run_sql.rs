//! A node in a Rust program, without a crate: it runs SQL and prints the first column of each row.
//!
//!     run_sql CONFIG SQL
use std::ffi::{c_char, c_int, c_void, CStr, CString};
use std::process::ExitCode;
use std::ptr::null_mut;

type OnRow = unsafe extern "C" fn(*mut c_void, c_int, *mut *mut c_char, *mut *mut c_char) -> c_int;

#[link(name = "quorate")]
extern "C" {
    fn quorate_db_start(config: *const c_char, db: *mut *mut c_void) -> c_int;
    fn quorate_exec(db: *mut c_void, sql: *const c_char, row: OnRow, ctx: *mut c_void, message: *mut *mut c_char) -> c_int;
    fn quorate_errmsg(db: *mut c_void) -> *const c_char;
    fn quorate_db_close(db: *mut c_void) -> c_int;
}

unsafe extern "C" fn print_row(_: *mut c_void, _: c_int, values: *mut *mut c_char, _: *mut *mut c_char) -> c_int {
    let first = *values;
    println!("{}", if first.is_null() { "NULL".into() } else { CStr::from_ptr(first).to_string_lossy() });
    0
}

fn main() -> ExitCode {
    let arguments: Vec<CString> = std::env::args().skip(1).map(|text| CString::new(text).unwrap()).collect();
    let [config, sql] = &arguments[..] else {
        eprintln!("usage: run_sql CONFIG SQL");
        return ExitCode::from(2);
    };
    let mut db = null_mut();
    unsafe {
        let failed = quorate_db_start(config.as_ptr(), &mut db) != 0
            || quorate_exec(db, sql.as_ptr(), print_row, null_mut(), null_mut()) != 0;
        if failed {
            eprintln!("{}", CStr::from_ptr(quorate_errmsg(db)).to_string_lossy());
        }
        quorate_db_close(db);
        ExitCode::from(failed as u8)
    }
}
