"""The proof of the deadline arithmetic. Start reading at `claims.py`.

claims.py             what is proved
flaws.py              mistakes that the proof must detect
harness.rs            exports the core's arithmetic as functions of integers
compiler.py           compiles the core and the harness to LLVM IR and to a library
translation.py        translates a function of that IR into z3 terms
instructions.py       the meaning of each instruction
samples.py            compares the translation with the library
test_translation.py   tests poison, panics and unknown instructions on handwritten IR
"""
