/**
 * A file of the package that is no part of its interface. Node loads "tenure" from chunks, which have their own copies
 * of these files. So a test that needs both to share state takes the entry point from here too: `entries/index`.
 */
export const inner = (name) => import(new URL(`node_modules/tenure/dist/${name}.js`, import.meta.url).href);
