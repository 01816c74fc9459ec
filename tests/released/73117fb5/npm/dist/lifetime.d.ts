/// <reference lib="esnext.disposable" preserve="true" />
export interface Closable {
    close?: any;
}
