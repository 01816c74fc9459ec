import { LockManager, redis } from "tenure";
let n=0;
const fake={status:"ready",options:{},on(){},call:async(c,a)=>c!="evalsha"?"":a[1]=="2"?"granted "+(++n):"released"};
const st=redis(fake,{onWarning(){}}),signal=new AbortController().signal,mk=request=>({lock:"pairs",request,signal,whenAborted:()=>()=>{}});
for(let r=0;r<4;r++){const c=process.cpuUsage();for(let i=0;i<10000;i++){await st.ask(mk({kind:"acquire",nonce:2n**120n+BigInt(i),term:3e7,block:false}));await st.ask(mk({kind:"release",nonce:2n**120n+BigInt(i)}))};const d=process.cpuUsage(c);console.log((d.user+d.system)/10000,"us")}
