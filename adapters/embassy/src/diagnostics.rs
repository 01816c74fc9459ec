/// Writes a line with `log`, `defmt`, both or neither. The arguments implement `Display`, and are
/// evaluated only if the line is written.
macro_rules! emit {
    ($level:ident, $format:literal $(, $argument:expr)*) => {{
        #[cfg(feature = "log")]
        log::$level!($format $(, $argument)*);
        #[cfg(feature = "defmt")]
        defmt::$level!($format $(, defmt::Display2Format(&$argument))*);
        #[cfg(not(feature = "log"))]
        let _ = || { $(let _ = &$argument;)* };
    }};
}

pub(crate) use emit;
